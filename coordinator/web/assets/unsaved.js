// Protects input that has not been saved. The input stays in the page and is never written to browser storage,
// because it may contain secrets.

const TEXT_FIELDS = "input:not([type=hidden], [type=checkbox], [type=radio]), textarea";
const TYPED_INPUTS = ["text", "url", "email", "number"];
const REQUEST_TIMEOUT = 10000;
const REASONS = { 401: "signed-out", 403: "read-only", 404: "deleted" };
const main = document.getElementById("main");

const textFields = (root) => [...root.querySelectorAll(TEXT_FIELDS)].filter((field) => field.form?.method === "post");

// A value that the server rendered counts too: it may be input that was rejected or only tested.
export const hasInput = (form) => textFields(form).some((field) => field.value);

// The fragment of a form that received unsaved input from the form of another type.
export const CARRIED_OVER = "#unsaved";
// Input that was rejected or only tested is unsaved, although the server rendered it.
const RENDERED_INPUT = "form[method=post] :is(.problem[role=alert], [aria-invalid=true]), #tried, #preview";
// Comparing with default values would not work, because scripts fill in the time zone of untouched forms.
let isUnsaved = location.hash === CARRIED_OVER || Boolean(main.querySelector(RENDERED_INPUT));

// Lets the page be left without a confirmation prompt. Returns whether it has unsaved input.
export function allowLeaving() {
  const wasUnsaved = isUnsaved;
  isUnsaved = false;
  return wasUnsaved;
}

document.addEventListener("input", ({ isTrusted, target }) => {
  isUnsaved ||= isTrusted && textFields(main).includes(target);
});
// The link among a form's buttons is Cancel.
document.addEventListener("click", ({ target, ctrlKey, metaKey, shiftKey }) => {
  if (target.closest("form .ways a") && !(ctrlKey || metaKey || shiftKey)) allowLeaving();
});
addEventListener("beforeunload", (event) => {
  if (isUnsaved && mustStay()) event.preventDefault();
});

// Whether a reload would discard something that cannot be loaded again.
export const mustStay = () => hasInput(main) || Boolean(document.querySelector("#made-secret, #rescued :is(input, textarea)"));

// Whether submitting this form would discard text that was typed into another one.
export const discardsOtherInput = (form) =>
  textFields(main).some((field) => field.form !== form && field.matches("textarea") && field.value !== field.defaultValue);

// Shows why the input cannot be submitted. Without a reason, hides the message.
export function showBlocked(reason) {
  for (const message of document.querySelectorAll("[data-blocked]")) message.hidden = message.dataset.blocked !== reason;
}

export const reasonFor = (status) => REASONS[status] ?? "unreachable";

// Checks that a submission would be accepted, because the browser would replace the page with any error.
export async function canSubmit(url, headers) {
  const options = { method: "HEAD", headers, cache: "no-store", signal: AbortSignal.timeout(REQUEST_TIMEOUT) };
  const response = await fetch(url, { ...options, redirect: "manual" }).catch(() => null);
  // An authenticating proxy redirects to its own sign-in page.
  const status = response?.type === "opaqueredirect" ? 401 : response?.status;
  showBlocked(response?.ok ? undefined : reasonFor(status));
  return Boolean(response?.ok);
}

const isTyped = (field) =>
  field.value && (field.matches("textarea") || (TYPED_INPUTS.includes(field.type) && field.value !== field.defaultValue));

// Runs a live update, and restores the fields with typed text that it removed.
export function keepingInput(update) {
  const typed = textFields(main).filter(isTyped);
  const focused = document.activeElement;
  update();
  for (const field of typed) {
    if (!field.isConnected) restore(field);
    if (field === focused && field !== document.activeElement) field.focus({ preventScroll: true });
  }
}

function restore(field) {
  const replacement = document.getElementById(field.id);
  if (replacement) {
    replacement.replaceWith(field);
    field.closest("details")?.setAttribute("open", "");
    return;
  }
  const rescued = document.getElementById("rescued");
  field.removeAttribute("id");
  field.setAttribute("aria-label", "Unsaved text");
  rescued.append(field);
  rescued.hidden = false;
}
