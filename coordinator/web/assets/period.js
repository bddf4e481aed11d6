// @ts-check
// Selects the period of the response time chart, with a form in local time or by dragging the mouse.

import { inputValue, rfc3339 } from "./times.js";

// A shorter movement is a click.
const DRAG_MIN = 8;
const SECOND = 1000;

// The server renders UTC. After Back, the form again has the times of its page, and not those that were submitted.
for (const input of /** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll("#period input"))) {
  const rendered = `${input.defaultValue}Z`;
  const initial = Number.isNaN(Date.parse(rendered)) ? "" : inputValue(new Date(rendered));
  input.value = initial;
  addEventListener("pageshow", ({ persisted }) => persisted && (input.value = initial));
  input.form?.addEventListener("formdata", ({ formData }) => {
    const { name, value } = input;
    if (!value) formData.delete(name);
    // A local time occurs twice when the clocks go back, so an untouched one is not converted again.
    else if (!Number.isNaN(Date.parse(value))) formData.set(name, rfc3339(value === initial ? rendered : value));
  });
}

/**
 * The drag in progress. It has its own copy of the chart's attributes, because a live update can change them.
 * @type {{ plot: SVGSVGElement, startX: number, chart: DOMStringMap } | null}
 */
let drag = null;

/**
 * The ends of the selection as fractions of the plot's width, or null if nothing is selected.
 * @param {number} x
 */
function selection(x) {
  if (!drag || Math.abs(x - drag.startX) < DRAG_MIN) return null;
  const { left, width } = drag.plot.getBoundingClientRect();
  return [Math.min(x, drag.startX), Math.max(x, drag.startX)].map((end) => Math.max(0, Math.min((end - left) / width, 1)));
}

/** @param {number[] | null} ends */
function draw(ends) {
  if (!drag) return;
  const { width, height } = drag.plot.viewBox.baseVal;
  const path = ends ? `M${ends[0] * width} 0H${ends[1] * width}v${height}H${ends[0] * width}z` : "";
  drag.plot.querySelector(".selection")?.setAttribute("d", path);
}

function endDrag() {
  draw(null);
  drag = null;
}

/**
 * @param {DOMStringMap} chart
 * @param {number[]} ends
 */
function openPeriod(chart, ends) {
  const [left, right, end] = [chart.from, chart.to, chart.end].map((time) => Date.parse(time ?? ""));
  const [from, to] = ends.map((fraction) => (left + (right - left) * fraction) / SECOND);
  // The plot's last point can extend into the future.
  if (from * SECOND >= end) return;
  location.assign(`${chart.page}?from=${rfc3339(Math.floor(from) * SECOND)}&to=${rfc3339(Math.ceil(to) * SECOND)}#response-times`);
}

document.addEventListener("pointerdown", ({ pointerType, button, target, clientX }) => {
  endDrag();
  const plot = target instanceof Element && target.closest(".trend .plot");
  if (pointerType !== "mouse" || button !== 0 || !(plot instanceof SVGSVGElement)) return;
  drag = { plot, startX: clientX, chart: { ...document.getElementById("trends")?.dataset } };
});
// A context menu, for example, consumes the release of the button.
document.addEventListener("pointermove", ({ buttons, clientX }) => (buttons ? draw(selection(clientX)) : endDrag()));
document.addEventListener("pointerup", ({ clientX }) => {
  const ends = selection(clientX);
  if (drag && ends) openPeriod(drag.chart, ends);
  endDrag();
});
document.addEventListener("keydown", ({ key }) => key === "Escape" && endDrag());
