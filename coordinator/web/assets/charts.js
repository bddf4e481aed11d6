// Keyboard navigation for response time charts. Each chart is one tab stop, and the arrow keys select a point.

const STEPS = { ArrowLeft: -1, ArrowRight: 1, Home: -Infinity, End: Infinity };
// The index of the selected point in the focused chart.
let at = 0;

function move(chart, step) {
  const points = chart.querySelectorAll("g path");
  if (!points.length) return;
  at = Math.max(0, Math.min(at + step, points.length - 1));
  chart.querySelector(".cursor").setAttribute("d", points[at].getAttribute("d"));
  chart.parentNode.querySelector("output").textContent = points[at].textContent;
}

document.addEventListener("focusin", (event) => {
  if (event.target.matches(".trend svg")) move(event.target, STEPS.End);
});

document.addEventListener("keydown", (event) => {
  const step = STEPS[event.key];
  if (!step || event.altKey || event.ctrlKey || event.metaKey || !event.target.matches(".trend svg")) return;
  event.preventDefault();
  move(event.target, step);
});
