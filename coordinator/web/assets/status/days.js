// Shows the date and downtime of a day in an uptime bar, by mouse, touch and keyboard.
//
// A bar has a `rect` with a `title` for each day that was not simply up. The title's first line is the date.

const DAYS = 90;
// In the units of the bar's viewBox.
const DAY_WIDTH = 8;
const DAY_GAP = 2;
const DAY_MILLIS = 86400000;
// A day is narrower than a finger, so a tap selects a day with downtime within this many pixels.
const TAP_RADIUS = 12;
const STEPS = { ArrowLeft: -1, ArrowDown: -1, ArrowRight: 1, ArrowUp: 1, PageDown: -7, PageUp: 7, Home: -DAYS, End: DAYS };

const dayFormat = new Intl.DateTimeFormat(document.documentElement.lang, { dateStyle: "medium", timeZone: "UTC" });
// Both are outside #page, so that a live update keeps them. Screen readers announce the slider's value instead.
const [tooltip, cursor] = ["tooltip", "cursor"].map((id) =>
  document.body.appendChild(Object.assign(document.createElement("div"), { id, hidden: true, ariaHidden: "true" })),
);

// The selected day of each entry, by the entry's ID.
const selectedDays = new Map();
// The ID of the entry whose selected day has the tooltip.
let tooltipEntry = null;
let touchStartX = null;

const selectedDay = (bar) => selectedDays.get(bar.parentNode.id) ?? DAYS - 1;

function noteOf(bar, day) {
  const x = day * DAY_WIDTH;
  const covers = (rect) => x >= rect.x.baseVal.value && x < rect.x.baseVal.value + rect.width.baseVal.value;
  return [...bar.querySelectorAll("rect")].find(covers);
}

function dayLines(bar) {
  const { today, healthy } = bar.closest("#page").dataset;
  const day = selectedDay(bar);
  const date = dayFormat.format(Date.parse(today) - (DAYS - 1 - day) * DAY_MILLIS);
  return [`${date} (UTC)`, ...(noteOf(bar, day)?.textContent.split("\n").slice(1) ?? [healthy])];
}

function setSliderValue(bar) {
  bar.setAttribute("aria-valuenow", selectedDay(bar));
  bar.setAttribute("aria-valuetext", dayLines(bar).join(", "));
}

// Turns the bars into sliders. New markup is prepared before it is merged, so that a bar keeps the focus.
export function prepareBars(page) {
  for (const bar of page.querySelectorAll(".bar")) {
    bar.tabIndex = 0;
    bar.setAttribute("role", "slider");
    bar.setAttribute("aria-valuemin", 0);
    bar.setAttribute("aria-valuemax", DAYS - 1);
    bar.setAttribute("aria-label", `${bar.parentNode.querySelector("h3").textContent}, ${bar.getAttribute("aria-label")}`);
    setSliderValue(bar);
  }
}

export function drawTooltip() {
  const bar = tooltipEntry && document.getElementById(tooltipEntry)?.querySelector(".bar");
  tooltip.hidden = cursor.hidden = !bar || Boolean(bar.closest("details:not([open])"));
  if (tooltip.hidden) return;
  tooltip.textContent = dayLines(bar).join("\n");
  const box = bar.getBoundingClientRect();
  const unit = box.width / (DAYS * DAY_WIDTH - DAY_GAP);
  const left = box.left + selectedDay(bar) * DAY_WIDTH * unit;
  const width = (DAY_WIDTH - DAY_GAP) * unit;
  const place = (element, x, y) => Object.assign(element.style, { left: `${x + scrollX}px`, top: `${y + scrollY}px` });
  place(cursor, left, box.top);
  Object.assign(cursor.style, { width: `${width}px`, height: `${box.height}px` });
  const leftMax = document.documentElement.clientWidth - tooltip.offsetWidth - 8;
  const above = box.top - tooltip.offsetHeight - 6;
  const centered = left + (width - tooltip.offsetWidth) / 2;
  place(tooltip, Math.max(8, Math.min(centered, leftMax)), above < 0 ? box.bottom + 6 : above);
}

const clampDay = (day) => Math.max(0, Math.min(day, DAYS - 1));

function selectDay(bar, day) {
  tooltipEntry = bar.parentNode.id;
  selectedDays.set(tooltipEntry, clampDay(day));
  setSliderValue(bar);
  drawTooltip();
}

function hideTooltip() {
  tooltipEntry = null;
  drawTooltip();
}

// The day at `x`, or else the nearest one with downtime within `radius` pixels.
function dayAt(bar, x, radius) {
  const box = bar.getBoundingClientRect();
  const width = (box.width * DAY_WIDTH) / (DAYS * DAY_WIDTH - DAY_GAP);
  const day = clampDay(Math.floor((x - box.left) / width));
  for (let distance = 0; distance * width < radius; distance++) {
    const near = [day - distance, day + distance].find((one) => noteOf(bar, one)?.hasAttribute("data-down"));
    if (near !== undefined) return near;
  }
  return day;
}

const barOf = (event) => event.target.closest?.(".bar");

addEventListener("pointerdown", (event) => {
  const bar = barOf(event);
  if (!bar) return hideTooltip();
  touchStartX = event.clientX;
  selectDay(bar, dayAt(bar, event.clientX, event.pointerType === "touch" ? TAP_RADIUS : 0));
});
addEventListener("pointermove", (event) => {
  // A finger that trembles still taps. One that slides reaches every day.
  if (event.pointerType === "touch" && touchStartX !== null && Math.abs(event.clientX - touchStartX) < 4) return;
  touchStartX = null;
  const bar = barOf(event);
  if (bar) selectDay(bar, dayAt(bar, event.clientX, 0));
  else if (tooltipEntry && event.target !== tooltip && !document.querySelector(".bar:focus-visible")) hideTooltip();
});
// The touch was the start of a scroll.
addEventListener("pointercancel", hideTooltip);
addEventListener("keydown", (event) => {
  if (event.key === "Escape") return hideTooltip();
  const bar = barOf(event);
  if (!bar || !STEPS[event.key] || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  selectDay(bar, selectedDay(bar) + STEPS[event.key]);
});
// Not `focusin`: a live update that moves a bar focuses it again, which must not restore a dismissed tooltip.
addEventListener("keyup", (event) => {
  if (event.key !== "Tab") return;
  const bar = barOf(event);
  if (bar) selectDay(bar, selectedDay(bar));
  else hideTooltip();
});
addEventListener("resize", drawTooltip);
addEventListener("toggle", drawTooltip, true);
