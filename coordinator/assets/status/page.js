// An open status page: hears that something changed, and asks for the page anew. The functions of morph.js
// stand before this.

const root = document.getElementById("page");
const POLL_EVERY = 30000;
// The stream reports changes of state only. Uptime and the length of an open outage change with time.
const REFRESH_EVERY = 60000;

// The server writes UTC; here times become the reader's.
function localize() {
  const style = { dateStyle: "medium", timeStyle: "short", hourCycle: "h23" };
  for (const time of root.querySelectorAll("time")) {
    if (time.dataset.shown === time.dateTime) continue;
    time.dataset.shown = time.dateTime;
    time.title = `${time.dateTime.slice(0, 16).replace("T", " ")} UTC`;
    time.textContent = new Date(time.dateTime).toLocaleString(document.documentElement.lang, style);
  }
  root.querySelector(".zone").textContent = Intl.DateTimeFormat().resolvedOptions().timeZone;
}

let requests = 0;
let newestShown = 0;

// With the mark in its address, no proxy answers with an older page.
async function refresh(mark) {
  const request = ++requests;
  const url = new URL(location.href);
  if (mark) url.searchParams.set("at", mark);
  const answer = await fetch(url, { cache: "no-cache" });
  if (answer.status === 404) return location.reload();
  if (!answer.ok) return;
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  // Answers may arrive out of order.
  if (request < newestShown) return;
  newestShown = request;
  document.title = page.title;
  document.querySelector("link[rel=icon]").href = page.querySelector("link[rel=icon]").href;
  const now = page.getElementById("page");
  root.dataset.mark = now.dataset.mark;
  morphChildren(root, now);
  localize();
}

let stream = null;
let announced = root.dataset.mark;

// A request that fails is repeated by the timer.
const update = () => refresh(announced).catch(() => {});

function listen() {
  if (stream || document.hidden) return;
  stream = new EventSource(`${root.dataset.live}?since=${encodeURIComponent(root.dataset.mark)}`);
  stream.addEventListener("changed", (event) => {
    announced = event.data;
    update();
  });
  stream.addEventListener("error", () => {
    // Where every place is taken, the page asks now and then instead.
    if (stream?.readyState !== EventSource.CLOSED) return;
    hush();
    setTimeout(() => refresh().catch(() => {}).finally(listen), POLL_EVERY);
  });
}

function hush() {
  stream?.close();
  stream = null;
}

document.addEventListener("visibilitychange", () => (document.hidden ? hush() : listen()));
addEventListener("pagehide", hush);
addEventListener("pageshow", listen);
setInterval(() => stream && update(), REFRESH_EVERY);
localize();
listen();
