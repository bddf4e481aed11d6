// Keeps an open status page up to date, and shows a banner while it cannot. The functions of morph.js and
// days.js are prepended to this script.
/* global morphChildren, prepareBars, drawTooltip */

const root = document.getElementById("page");
const POLL_EVERY = 30000;
const RETRY_EVERY = 5000;
const REQUEST_TIMEOUT = 8000;
// The stream reports changes of state only. Uptime and the length of an open outage change with time.
const REFRESH_EVERY = 60000;
// The coordinator renders a page at least once a minute. An older one is a proxy's fallback copy.
const AGE_MAX = 150000;
// The states in which a group is failing, mildest first.
const FAILING = ["degraded", "partial", "down"];

// Converts the server's UTC times to local time.
function localize() {
  for (const time of root.querySelectorAll("time")) {
    if (time.dataset.shown === time.dateTime) continue;
    time.dataset.shown = time.dateTime;
    time.title = `${time.dateTime.slice(0, 16).replace("T", " ")} UTC`;
    const at = new Date(time.dateTime);
    // The end of a backdated notice does not repeat the date of its start.
    const start = time.matches(".when time + time") && new Date(time.previousElementSibling.dateTime);
    const dateStyle = start && start.toDateString() === at.toDateString() ? undefined : "medium";
    time.textContent = at.toLocaleString(document.documentElement.lang, { dateStyle, timeStyle: "short", hourCycle: "h23" });
  }
  root.querySelector(".zone").textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
}

let requests = 0;
let newestHandled = 0;
let retry = 0;
let stream = null;
let announced = root.dataset.mark;

function showStale(isStale) {
  document.getElementById("stale").hidden = !isStale;
  document.body.classList.toggle("stale", isStale);
  // This follows every update, which may have changed or moved the selected day.
  drawTooltip();
  clearTimeout(retry);
  retry = isStale ? setTimeout(() => refresh(announced), RETRY_EVERY) : 0;
}

// Rejects anything but a status page or our own 404 page, such as the error page of a proxy.
async function load(url) {
  const response = await fetch(url, { cache: "no-cache", signal: AbortSignal.timeout(REQUEST_TIMEOUT) });
  if (response.status === 401) {
    // The session has ended, or the page has become private. Its URL now shows the password form.
    location.replace(response.url.split("?")[0]);
    throw new Error("password required");
  }
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (page.getElementById("not-found")) return null;
  const age = Date.parse(response.headers.get("date")) - Date.parse(page.querySelector("footer time")?.dateTime);
  if (!page.getElementById("page")?.dataset.mark || age > AGE_MAX) throw new Error("no current page");
  return page;
}

// Moves to the new URL of a renamed page, or shows the 404 page of a deleted one.
async function relocate() {
  const page = root.dataset.permalink && (await load(root.dataset.permalink));
  if (!page) return location.reload();
  location.replace(page.getElementById("page").dataset.url);
}

// A group stays as the visitor left it, unless it gets worse.
function openFailingGroups(now) {
  const severity = (group) => FAILING.indexOf(group.dataset.status);
  for (const group of now.querySelectorAll(".group")) {
    const shown = document.getElementById(group.id);
    if (shown && severity(group) > severity(shown)) shown.open = true;
  }
}

function show(page) {
  // The content security policy allows only the style that the page was loaded with.
  const fixedParts = (one) => [one.documentElement.lang, one.querySelector("style[data-page]").textContent].join();
  if (fixedParts(page) !== fixedParts(document)) return location.reload();
  document.title = page.title;
  document.querySelector("link[rel=icon]").href = page.querySelector("link[rel=icon]").href;
  const now = page.getElementById("page");
  Object.assign(root.dataset, now.dataset);
  prepareBars(now);
  openFailingGroups(now);
  morphChildren(root, now);
  localize();
}

// With the mark in the URL, no proxy responds with an older page.
async function refresh(mark) {
  const request = ++requests;
  const url = new URL(location.href);
  if (mark) url.searchParams.set("at", mark);
  let isStale = false;
  try {
    const page = await load(url);
    // Responses may arrive out of order.
    if (request < newestHandled) return;
    await (page ? show(page) : relocate());
  } catch {
    if (request < newestHandled) return;
    isStale = true;
  }
  newestHandled = request;
  showStale(isStale);
}

function listen() {
  if (stream || document.hidden) return;
  stream = new EventSource(`${root.dataset.live}?since=${encodeURIComponent(root.dataset.mark)}`);
  stream.addEventListener("changed", (event) => refresh((announced = event.data)));
  stream.addEventListener("error", () => {
    // A failed stream does not prove an outage: all streams may be in use.
    if (!retry) refresh();
    if (stream?.readyState !== EventSource.CLOSED) return;
    hush();
    setTimeout(listen, POLL_EVERY);
  });
}

function hush() {
  stream?.close();
  stream = null;
}

document.addEventListener("visibilitychange", () => {
  if (document.hidden) return hush();
  refresh(announced);
  listen();
});
addEventListener("pagehide", hush);
addEventListener("pageshow", listen);
addEventListener("offline", () => refresh());
setInterval(() => stream && refresh(announced), REFRESH_EVERY);
prepareBars(root);
localize();
listen();
