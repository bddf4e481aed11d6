// Local times and the tooltip of the response time chart. The pointer or the arrow keys select a point.

const STEPS = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity };
const TOOLTIP_GAP = 12;
// The index of the selected point, or null while the tooltip is closed.
let selected = null;

const points = () => [...document.querySelectorAll(".trend .values path")];
const isChart = (target) => target instanceof Element && target.closest(".trend .plot") !== null;

function center(point) {
  const { left, width } = point.getBoundingClientRect();
  return left + width / 2;
}

function select(index) {
  const all = points();
  const output = document.querySelector(".trend output");
  selected = index === null || !all.length ? null : Math.max(0, Math.min(index, all.length - 1));
  output?.classList.toggle("shown", selected !== null);
  const point = all[selected];
  document.querySelector(".trend .cursor")?.setAttribute("d", point?.getAttribute("d") ?? "");
  if (!point) return;
  if (output.textContent !== point.textContent) output.textContent = point.textContent;
  // The tooltip is on the side of the cursor that has more room.
  const { left, width } = output.parentNode.getBoundingClientRect();
  const x = center(point) - left;
  const wanted = x > width / 2 ? x - TOOLTIP_GAP - output.offsetWidth : x + TOOLTIP_GAP;
  output.style.left = `${Math.max(0, Math.min(wanted, width - output.offsetWidth))}px`;
}

function onPointer({ type, target, clientX }) {
  if (isChart(target)) {
    const distances = points().map((point) => Math.abs(center(point) - clientX));
    select(distances.indexOf(Math.min(...distances)));
  } else if (selected !== null && (type === "pointerdown" || !document.activeElement?.matches(".plot:focus-visible"))) {
    select(null);
  }
}

document.addEventListener("pointermove", onPointer);
document.addEventListener("pointerdown", onPointer);
document.addEventListener("focusin", ({ target }) => isChart(target) && select(selected ?? STEPS.End));
document.addEventListener("focusout", ({ target }) => isChart(target) && select(null));
addEventListener("resize", () => select(selected));

document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") return select(null);
  const step = STEPS[event.key];
  if (!step || event.altKey || event.ctrlKey || event.metaKey || !isChart(event.target)) return;
  event.preventDefault();
  select((selected ?? points().length) + step);
});

// The start of a value's label, such as `14:05 UTC` or `2 Mar 14:05 UTC`.
const LABEL = /^(?:(\d+ \w+) )?(\d\d:\d\d(:\d\d)?) UTC/;
const CLOCK = { hour: "2-digit", minute: "2-digit", hourCycle: "h23" };
const MINUTES = new Intl.DateTimeFormat([], CLOCK);
const SECONDS = new Intl.DateTimeFormat([], { ...CLOCK, second: "2-digit" });
const DATED = new Intl.DateTimeFormat([], { ...CLOCK, month: "short", day: "numeric" });

// A label denotes the last such time before the end of the period.
function localLabel(end, date, clock, seconds) {
  if (date) {
    const inYear = (year) => new Date(`${date} ${year} ${clock} UTC`);
    const year = end.getUTCFullYear();
    return DATED.format(inYear(inYear(year) > end ? year - 1 : year));
  }
  const time = new Date(`${end.toISOString().slice(0, 10)}T${clock}Z`);
  if (time > end) time.setUTCDate(time.getUTCDate() - 1);
  return (seconds ? SECONDS : MINUTES).format(time);
}

function localizeValues() {
  const charts = document.getElementById("trends");
  if (!charts) return;
  const end = new Date(charts.dataset.end);
  for (const { firstChild: text } of charts.querySelectorAll("title, output, tbody th")) {
    const label = LABEL.exec(text?.data);
    if (label) text.replaceData(0, label[0].length, localLabel(end, ...label.slice(1)));
  }
}

localizeValues();
document.addEventListener("morphed", () => {
  localizeValues();
  select(selected);
});
