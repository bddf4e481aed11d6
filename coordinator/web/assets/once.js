// @ts-check
// Keeps a double click from repeating a change. A submission that differs from the pending one is sent.
// It is a blocking script instead of a module, because it must run before the page can be clicked.

// Browsers do not report that the user stopped a navigation, so the same submission is accepted again after this time.
const REPEAT_DELAY = 15000;

let pending = { key: "", until: 0 };

/** @param {SubmitEvent} event */
function keyOf({ target, submitter }) {
  const form = /** @type {HTMLFormElement} */ (target);
  const action = submitter?.getAttribute("formaction") ?? form.getAttribute("action");
  return JSON.stringify([action, ...new FormData(form, submitter)]);
}

// The first listener runs before those of the page, and the second one after them.
addEventListener("submit", (event) => {
  if (Date.now() < pending.until && keyOf(event) === pending.key) event.preventDefault();
}, { capture: true });
addEventListener("submit", (event) => {
  const { method } = /** @type {HTMLFormElement} */ (event.target);
  if (!event.defaultPrevented && method === "post") pending = { key: keyOf(event), until: Date.now() + REPEAT_DELAY };
});
// Back can restore the page with its variables.
addEventListener("pagehide", () => (pending.until = 0));

// If the first click of a double click loads a page, the second one would activate whatever is now under the pointer.
let hasFirstClick = false;
addEventListener("click", (event) => {
  hasFirstClick ||= event.detail === 1;
  if (event.detail < 2 || hasFirstClick) return;
  event.preventDefault();
  event.stopImmediatePropagation();
}, { capture: true });
addEventListener("pagehide", () => (hasFirstClick = false));
