// @ts-check
// The tooltip and the keyboard handling of history bars. The server puts the text of each segment in a
// title of the form "TIME UTC: STATE, REASON".

/** The state of a segment by its class. Without one, it is up. */
const STATES = Object.entries({ d: "Down", f: "Failing", g: "Degraded", p: "Paused", n: "No data" });
const SLIDER_ATTRIBUTES = ["aria-valuemin", "aria-valuemax", "aria-valuenow", "aria-valuetext"];
const RECONSTRUCTED = "Reconstructed from uptime records, which omit degraded and failing periods.";
const MARGIN = 8;

/**
 * The selected segment. It is identified by its time, because live updates shift the segments.
 * @type {{ id: string, time: number } | null}
 */
let selected = null;
/**
 * The bar that has the slider role. Screen readers announce a bar again if its role changes.
 * @type {HTMLElement | null}
 */
let slider = null;
/** Reverts the changes that `show` made to the selected segment. */
let revert = () => {};
/** The ID of the focused bar. */
let focusedId = "";

const region = Object.assign(document.createElement("aside"), { hidden: true });
region.setAttribute("aria-label", "History details");
const tip = Object.assign(document.createElement("div"), { className: "history-tip" });
tip.setAttribute("role", "tooltip");
region.append(tip);
document.body.append(region);

/** @param {EventTarget | null} target */
function barOf(target) {
  const bar = target instanceof Element ? target.closest(".history-bar") : null;
  return bar instanceof HTMLElement ? bar : null;
}

/** @param {HTMLElement} bar */
function read(bar) {
  return { segments: [...bar.querySelectorAll("i")], start: Number(bar.dataset.start), step: Number(bar.dataset.step) };
}

/**
 * The index of the selected segment, or of the newest one if the selection is in another bar.
 * @param {HTMLElement} bar
 */
function selectedIndex(bar) {
  const { segments, start, step } = read(bar);
  const index = selected?.id === bar.id ? Math.floor((selected.time - start) / step) : Infinity;
  return Math.max(0, Math.min(index, segments.length - 1));
}

/**
 * @param {HTMLElement} bar
 * @param {number} index
 */
function select(bar, index) {
  const { start, step } = read(bar);
  const time = start + index * step;
  if (selected?.id === bar.id && selected.time === time) return;
  selected = { id: bar.id, time };
  render();
}

function close() {
  selected = null;
  render();
}

/**
 * @param {number} from
 * @param {number} step
 */
function period(from, step) {
  const isToday = new Date(from).toDateString() === new Date().toDateString();
  /** @type {Intl.DateTimeFormatOptions} */
  const options = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
  if (step % 60_000) options.second = "2-digit";
  if (!isToday) Object.assign(options, { month: "short", day: "numeric" });
  return new Intl.DateTimeFormat([], options).formatRange(from, from + step);
}

/** @param {string} millis */
function responseTime(millis) {
  const value = Number(millis);
  if (value >= 1000) return `${(value / 1000).toFixed(2)} s`;
  return value ? `${value} ms` : "< 1 ms";
}

/**
 * The lines of the tooltip: state, reason, time and source.
 * @param {HTMLElement} bar
 * @param {number} index
 */
function describe(bar, index) {
  const { segments, start, step } = read(bar);
  const title = segments[index].closest("[title]")?.getAttribute("title") ?? "";
  const reason = /UTC: [^,]+, (.*)$/s.exec(title)?.[1] ?? "";
  const name = STATES.find(([key]) => segments[index].closest(`.history-bar > .${key}`))?.[1] ?? "Up";
  const millis = bar.dataset.ms?.split(",")[index];
  const source = segments[index].closest("[data-r]") ? RECONSTRUCTED : "";
  return [millis ? `${name} · ${responseTime(millis)}` : name, reason, period(start + index * step, step), source];
}

/** @param {Element} segment */
function place(segment) {
  const box = segment.getBoundingClientRect();
  const centered = box.left + (box.width - tip.offsetWidth) / 2;
  const left = Math.min(centered, document.documentElement.offsetWidth - tip.offsetWidth - MARGIN);
  const above = box.top - tip.offsetHeight - MARGIN;
  tip.style.left = `${Math.max(MARGIN, left)}px`;
  tip.style.top = `${above < MARGIN ? box.bottom + MARGIN : above}px`;
}

/**
 * @param {HTMLElement} bar
 * @param {number} index
 */
function show(bar, index) {
  const { segments } = read(bar);
  const segment = segments[index];
  const lines = describe(bar, index);
  const [state, reason, time, source] = lines;
  const line = (/** @type {string} */ tag, textContent = "", className = "") =>
    Object.assign(document.createElement(tag), { textContent, className });
  tip.replaceChildren(line("strong", state), line("p", reason), line("p", time, "quiet"), line("p", source, "quiet"));
  place(segment);

  // An empty title suppresses the browser's own tooltip.
  const title = segment.getAttribute("title");
  segment.title = "";
  segment.classList.add("active");
  // Screen readers pass the arrow keys to a slider and announce its text.
  const values = [1, segments.length, index + 1, lines.filter(Boolean).join(", ")];
  if (bar.role !== "slider") bar.role = "slider";
  slider = bar;
  SLIDER_ATTRIBUTES.forEach((name, at) => bar.setAttribute(name, String(values[at])));

  revert = () => {
    segment.classList.remove("active");
    // A live update may have replaced the title already.
    if (segment.getAttribute("title") !== "") return;
    if (title === null) segment.removeAttribute("title");
    else segment.title = title;
  };
}

function render() {
  revert();
  revert = () => {};
  const bar = selected && document.getElementById(selected.id);
  if (slider && slider !== bar) {
    slider.role = "img";
    for (const name of SLIDER_ATTRIBUTES) slider.removeAttribute(name);
    slider = null;
  }
  region.hidden = !bar?.offsetParent;
  if (bar && !region.hidden) show(bar, selectedIndex(bar));
  updates.takeRecords();
}

// A live update resets the selected segment. If it moves the row, the bar also loses the focus.
const updates = new MutationObserver(() => {
  if (focusedId && document.activeElement === document.body) {
    document.getElementById(focusedId)?.focus({ preventScroll: true });
  }
  if (selected) render();
});
updates.observe(document.querySelector("main") ?? document.body, { subtree: true, childList: true, attributes: true });

/** @param {PointerEvent} event */
function point(event) {
  const bar = barOf(event.target);
  // A finger keeps its first target while it slides, so the position selects the segment.
  const index = bar ? read(bar).segments.findLastIndex((it) => it.getBoundingClientRect().left <= event.clientX + 0.5) : -1;
  if (bar && index >= 0) select(bar, index);
  else if (selected && (event.type === "pointerdown" || selected.id !== focusedId)) close();
}

document.addEventListener("pointermove", point);
document.addEventListener("pointerdown", point);
document.documentElement.addEventListener("mouseleave", () => focusedId || close());
document.addEventListener("scroll", () => selected && render(), { capture: true, passive: true });
addEventListener("resize", () => selected && render());

// A tap on a bar must not open its row.
document.addEventListener("click", (event) => barOf(event.target) && event.stopPropagation(), { capture: true });

document.addEventListener("focusin", (event) => {
  const bar = barOf(event.target);
  if (bar && bar.id !== focusedId) select(bar, selectedIndex(bar));
  else if (!bar && selected) close();
  focusedId = bar?.id ?? "";
});

document.addEventListener("focusout", (event) => {
  if (!barOf(event.target)) return;
  // Runs after the observer, which restores a focus that a live update took away.
  setTimeout(() => {
    if (barOf(document.activeElement)) return;
    focusedId = "";
    close();
  });
});

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape" && selected) return close();
  const bar = barOf(event.target);
  if (!bar || event.altKey || event.ctrlKey || event.metaKey) return;
  const [current, last] = [selectedIndex(bar), read(bar).segments.length - 1];
  const index = { ArrowLeft: current - 1, ArrowRight: current + 1, Home: 0, End: last }[event.key];
  if (index === undefined) return;
  event.preventDefault();
  select(bar, Math.max(0, Math.min(index, last)));
});

// Makes TypeScript treat this file as a module, as the browser does.
export {};
