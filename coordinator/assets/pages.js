// An open page of the dashboard: hears that something changed, asks for its main part anew, and
// changes what differs.

import "./charts.js";
import "./forms.js";
import { morphChildren } from "./morph.js";
import { localize, nameZone } from "./times.js";
import { canSubmit, discardsOtherInput, hasInput, keepingInput, mustStay, reasonFor, showBlocked } from "./unsaved.js";

const PART = { "x-vigilmon-part": "1" };
const main = document.getElementById("main");
let tag = "";
let asking = false;
let askAgain = false;
let left = new AbortController();

function lost(is) {
  document.getElementById("lost").hidden = !is;
  document.body.classList.toggle("lost", is);
}

function show(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  keepingInput(() => morphChildren(main, template.content));
  localize(main);
  const verdict = main.querySelector("h1");
  if (verdict) document.title = `${verdict.textContent.trim()} · ${document.body.dataset.titleSuffix}`;
}

// How many heartbeats are down or late, in the navigation.
function wrong(count) {
  if (count === null) return;
  const shown = document.getElementById("wrong");
  shown.textContent = count;
  shown.hidden = count === "0";
}

// The URL of the page may contain a name that has changed. The action of its form contains the ID.
function followRename() {
  const form = main.querySelector("form[data-kept]");
  if (!form || new URL(form.action).pathname === location.pathname) return false;
  history.replaceState(null, "", form.action);
  return true;
}

// One question at a time; what comes meanwhile is one more.
async function refresh() {
  if (asking) {
    askAgain = true;
    return;
  }
  asking = true;
  try {
    do {
      askAgain = false;
      const path = location.pathname + location.search;
      const answer = await fetch(path, { headers: { ...PART, "if-none-match": tag }, cache: "no-store", signal: left.signal });
      if (answer.status === 404 && followRename()) {
        askAgain = true;
        continue;
      }
      if ([401, 403, 404].includes(answer.status)) {
        if (!mustStay()) return location.reload();
        showBlocked(reasonFor(answer.status));
        return lost(false);
      }
      wrong(answer.headers.get("x-vigilmon-heartbeats"));
      if (answer.status !== 304) {
        if (!answer.ok) throw new Error(answer.statusText);
        tag = answer.headers.get("etag") ?? "";
        show(await answer.text());
      }
      lost(false);
      showBlocked();
    } while (askAgain);
  } catch {
    lost(!left.signal.aborted);
  } finally {
    asking = false;
  }
}

// A hidden page listens to nothing: browsers have few connections for each site.
let stream = null;
let mark = document.body.dataset.mark;

function listen() {
  if (stream || document.hidden) return;
  stream = new EventSource(`${document.body.dataset.stream}?since=${encodeURIComponent(mark)}`);
  stream.addEventListener("changed", (event) => {
    mark = event.data;
    refresh();
  });
  stream.addEventListener("ended", reconnect);
  // A new session may have replaced one that ended.
  stream.addEventListener("open", () => (document.querySelector("[data-blocked]:not([hidden])") ? refresh() : lost(false)));
  stream.addEventListener("error", () => {
    if (stream?.readyState === EventSource.CLOSED) reconnect();
    else lost(true);
  });
}

// The browser does not retry a rejected stream, and does not report the cause. A refresh reveals it.
function reconnect() {
  hush();
  refresh();
  setTimeout(listen, 5000);
}

function hush() {
  stream?.close();
  stream = null;
}

// Who sends a form leaves the page. What it still asks then may be refused: signing out is such a form.
function leave() {
  hush();
  left.abort();
  setTimeout(() => {
    left = new AbortController();
    refresh().then(listen);
  }, 5000);
}

document.addEventListener("visibilitychange", () => (document.hidden ? hush() : listen()));
addEventListener("pagehide", hush);
addEventListener("pageshow", listen);

// Finding while typing; without scripts Enter does it.
document.addEventListener("input", (event) => {
  const form = event.target.closest("form[data-live]");
  if (!form) return;
  clearTimeout(form.timer);
  form.timer = setTimeout(() => {
    const query = new URLSearchParams([...new FormData(form)].filter(([, value]) => value));
    history.replaceState(null, "", query.size ? `${form.action.split("?")[0]}?${query}` : form.action);
    refresh();
  }, 200);
});

// Closes the project switcher on Escape or a click elsewhere.
const switcher = document.querySelector(".switcher");
document.addEventListener("click", (event) => {
  if (switcher && !switcher.contains(event.target)) switcher.open = false;
});
switcher?.addEventListener("keydown", (event) => {
  if (event.key !== "Escape") return;
  switcher.open = false;
  switcher.querySelector("summary").focus();
});

// A row of a list leads where its name does; a selection of text is left alone.
document.addEventListener("click", (event) => {
  const row = event.target.closest(".list > li");
  const link = row?.querySelector("a.name");
  if (!link || event.target.closest("a, button, summary, input") || String(getSelection())) return;
  link.click();
});

localize(document);
nameZone(document.getElementById("zone"));
setInterval(() => localize(main), 1000);
listen();

// Run now: each region's answer as it comes.
document.addEventListener("submit", async (event) => {
  const form = event.target.closest("form[data-run]");
  if (!form) return;
  event.preventDefault();
  const place = document.getElementById(form.dataset.run);
  const button = form.querySelector("button");
  button.disabled = true;
  place.innerHTML = '<ul class="run"><li class="quiet">Checking from every region…</li></ul>';
  const list = place.firstElementChild;
  try {
    const answer = await fetch(form.action, { method: "POST", headers: PART });
    if (!answer.ok) throw new Error(answer.statusText);
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let html = "";
    for (let step = await reader.read(); !step.done; step = await reader.read()) {
      html += step.value;
      list.innerHTML = html;
    }
  } catch {
    list.innerHTML = '<li class="quiet">The request to the coordinator failed. Try again.</li>';
  }
  button.disabled = false;
});

let isChecking = false;
let checked = null;

// Submits a form only if the session is valid and its object still exists.
async function submitChecked(form, submit) {
  if (isChecking) return;
  isChecking = true;
  const ok = await canSubmit(form.matches("[data-kept]") ? form.action : location.href, PART);
  isChecking = false;
  if (!ok) return;
  checked = form;
  submit();
  checked = null;
}

document.addEventListener("submit", (event) => {
  const form = event.target;
  if (event.defaultPrevented || form.method !== "post") return;
  if (form === checked) return leave();
  if (discardsOtherInput(form) && !confirm("The text that you typed on this page is not saved. Continue anyway?")) {
    return event.preventDefault();
  }
  if (!hasInput(form)) return leave();
  event.preventDefault();
  submitChecked(form, () => form.requestSubmit(event.submitter));
});

// Copies the text of an element; where the browser does not let us, selects it.
document.addEventListener("click", async (event) => {
  const button = event.target.closest("button[data-copy]");
  if (!button) return;
  const source = document.getElementById(button.dataset.copy);
  try {
    await navigator.clipboard.writeText(source.textContent);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), 2000);
  } catch {
    getSelection().selectAllChildren(source);
  }
});

// The time zone of whoever begins to fill in a form, unless they say another.
const zone = document.querySelector("input[data-zone]");
if (zone && !zone.value) zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone ?? "";

// Takes what was typed along to the form of another kind.
document.addEventListener("click", (event) => {
  const link = event.target.closest(".kinds a[data-takes-along]");
  const form = document.getElementById("form");
  if (!link || !form || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  submitChecked(form, () => {
    const what = Object.assign(document.createElement("input"), { type: "hidden", name: "do", value: "fill" });
    form.append(what);
    form.action = link.href;
    form.submit();
  });
});
