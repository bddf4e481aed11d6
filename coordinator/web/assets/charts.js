// Local times and keyboard navigation for response time charts. Each chart is one tab stop, and the arrow keys select
// a point.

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
document.addEventListener("morphed", localizeValues);
