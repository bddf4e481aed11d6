// Converts the server's UTC times to local time and keeps relative times current.

const two = (number) => String(number).padStart(2, "0");

function span(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)} h ${two(Math.floor((seconds % 3600) / 60))} min`;
  return `${Math.floor(seconds / 86400)} d`;
}

// Clock skew can put a past event in the future, so "in ..." requires `mayLieAhead`.
function age(seconds, mayLieAhead) {
  if (mayLieAhead && seconds <= -1) return `in ${span(-seconds)}`;
  return seconds < 1 ? "just now" : `${span(seconds)} ago`;
}

function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

function clock(time) {
  return time.toLocaleTimeString([], { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
}

function day(time) {
  return time.toLocaleDateString([], { month: "short", day: "numeric" });
}

function local(time, hasSeconds = true, hasDate = time.toDateString() !== new Date().toDateString()) {
  const clock = { hour: "2-digit", minute: "2-digit", second: hasSeconds ? "2-digit" : undefined, hourCycle: "h23" };
  return time.toLocaleString([], hasDate ? { year: "numeric", month: "short", day: "numeric", ...clock } : clock);
}

const minute = (time) => local(time, false);
const seconds = (time) => local(time, true, false);
const dated = (time) => local(time, true, true);

// The value of a `datetime-local` input for this time.
export const inputValue = (time) => new Date(time - time.getTimezoneOffset() * 60000).toISOString().slice(0, 16);

// A time in UTC, from milliseconds or from the value of a `datetime-local` input.
export const rfc3339 = (time) => new Date(time).toISOString().replace(".000", "");

// Localizes all times within `root`.
export function localize(root) {
  for (const element of root.querySelectorAll("time[datetime]")) {
    const utc = element.dateTime;
    const time = new Date(utc);
    if (Number.isNaN(time.getTime())) continue;
    const full = `${utc.slice(0, 19).replace("T", " ")} UTC`;
    if (element.classList.contains("ago")) {
      element.title = `${local(time)} (${full})`;
      const elapsed = (Date.now() - time) / 1000;
      const isOngoing = element.classList.contains("for");
      write(element, isOngoing ? `for ${span(Math.max(0, elapsed))}` : age(elapsed, element.classList.contains("until")));
    } else if (element.dataset.shown !== utc + element.className) {
      // A live update can change only the class, which selects the format.
      element.dataset.shown = utc + element.className;
      element.title = full;
      write(element, ({ clock, dated, day, minute, seconds }[element.className] ?? local)(time));
    }
  }
}

localize(document);
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
const note = document.getElementById("zone");
if (note && zone && zone !== "UTC") write(note, `Times are in ${zone}.`);
