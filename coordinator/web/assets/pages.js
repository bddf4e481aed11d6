// The entry point of every dashboard page. Scripts only enhance pages that work without them.

import "./backdated-form.js";
import "./charts.js";
import "./filters.js";
import "./filter-form.js";
import "./forms.js";
import "./history.js";
import "./invite-form.js";
import "./navigation.js";
import "./period.js";
import "./selection.js";
import "./silence-form.js";
import "./wall.js";
import { leave, PART } from "./live.js";
import { localize } from "./times.js";
import { allowLeaving, canSubmit, CARRIED_OVER, discardsOtherInput, hasInput } from "./unsaved.js";

const main = document.getElementById("main");

// A click on a row follows its link, unless it is on a control or in a confirmation, or text is selected.
document.addEventListener("click", (event) => {
  const row = event.target.closest(".list > li");
  const link = row?.querySelector("a.name");
  const control = event.target.closest("a, button, summary, input, form");
  if (!link || row.contains(control) || String(getSelection())) return;
  link.click();
});

setInterval(() => localize(main), 1000);

// Run now: streams each region's result.
document.addEventListener("submit", async (event) => {
  const form = event.target.closest("form[data-run]");
  if (!form) return;
  event.preventDefault();
  const place = document.getElementById(form.dataset.run);
  const button = form.querySelector("button");
  button.disabled = true;
  place.innerHTML = '<ul class="run"><li class="quiet">Checking…</li></ul>';
  const list = place.firstElementChild;
  try {
    const answer = await fetch(form.action, { method: "POST", headers: PART, redirect: "manual" });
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
  // `data-check` is for a page whose own URL redirects, which would look like an ended session.
  const url = form.dataset.check ?? (form.matches("[data-kept]") ? form.action : location.href);
  const ok = await canSubmit(url, PART);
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

// Browsers offer the Clipboard API only over HTTPS and on localhost. The fallback leaves the text selected.
async function copy(source) {
  try {
    await navigator.clipboard.writeText(source.textContent);
    return true;
  } catch {
    getSelection().selectAllChildren(source);
    return document.execCommand("copy");
  }
}

document.addEventListener("click", async (event) => {
  const button = event.target.closest("button[data-copy]");
  if (!button) return;
  const isCopied = await copy(document.getElementById(button.dataset.copy));
  const shortcut = navigator.userAgent.includes("Mac") ? "⌘C" : "Ctrl+C";
  button.textContent = isCopied ? "Copied" : `Press ${shortcut}`;
  // Keeps live updates from resetting the label.
  button.dataset.kept = "";
  setTimeout(() => (button.textContent = "Copy"), isCopied ? 2000 : 10000);
});

// Defaults to the browser's time zone.
const zone = document.querySelector("input[data-zone]");
if (zone && !zone.value) zone.value = Intl.DateTimeFormat().resolvedOptions().timeZone ?? "";

// Carries the input over to the form of another type.
document.addEventListener("click", (event) => {
  const link = event.target.closest(".kinds a[data-takes-along]");
  const form = document.getElementById("form");
  if (!link || !form || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  submitChecked(form, () => {
    const what = Object.assign(document.createElement("input"), { type: "hidden", name: "do", value: "fill" });
    form.append(what);
    // `submit()` fires no event, so clear the flag here. The fragment restores it on the next page.
    form.action = link.href + (allowLeaving() ? CARRIED_OVER : "");
    form.submit();
  });
});
