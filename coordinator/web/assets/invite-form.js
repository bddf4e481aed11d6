// @ts-check
// Submits an invitation without a navigation. A reload would otherwise repeat it, and invalidate the link that was just
// copied. `history.replaceState` does not prevent that in WebKit.

import { PART, refresh } from "./live.js";
import { allowLeaving, canSubmit, showBlocked } from "./unsaved.js";

/** @param {HTMLFormElement} form */
async function invite(form) {
  const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  if (!(await canSubmit(form.action, PART))) return;
  const response = await fetch(form.action, { method: "POST", body });
  const result = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("kept");
  // The invitation may exist, so the request is not repeated.
  if (!result && (response.status < 400 || response.status >= 500)) return showBlocked("unreachable");
  allowLeaving();
  // The request was rejected with an error page, which only a navigation can show.
  if (!result) return form.submit();
  document.getElementById("kept")?.replaceWith(result);
  /** @type {HTMLElement} */ (result.querySelector(".copy, #email")).focus();
  refresh();
}

document.addEventListener("submit", async (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (form.id !== "invite") return;
  event.preventDefault();
  const button = /** @type {HTMLButtonElement} */ (form.querySelector("button"));
  button.disabled = true;
  await invite(form).catch(() => showBlocked("unreachable"));
  button.disabled = false;
});
