// @ts-check
// Enhances the selection of monitors on the overview: count, select all, Shift-click and Escape.
// The checkboxes are the only state, and live updates leave them alone.

const RESULT_PARAMETERS = ["done", "changed", "unrouted"];

const checkboxes = () => [.../** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll("input.select"))];

/**
 * @param {EventTarget | null} target
 * @returns {target is HTMLInputElement}
 */
const isCheckbox = (target) => target instanceof HTMLInputElement && target.matches(".select");

/**
 * The checkbox at which a Shift-click range starts.
 * @type {HTMLInputElement | null}
 */
let anchor = null;

function showCount() {
  const label = document.getElementById("selected-count");
  if (!label) return;
  const all = checkboxes();
  const count = all.filter((box) => box.checked).length;
  const text = `${count} of ${all.length} selected`;
  if (label.textContent !== text) label.textContent = text;
}

/** @param {boolean} checked */
function selectAll(checked) {
  // The action bar disappears with the selection, and would take the focus with it.
  if (!checked && document.activeElement?.closest("#bulk")) anchor?.focus({ preventScroll: true });
  for (const box of checkboxes()) box.checked = checked;
  showCount();
}

/** @param {HTMLInputElement} end */
function selectRange(end) {
  const visible = checkboxes().filter((box) => !box.closest("details:not([open])"));
  const ends = [anchor ? visible.indexOf(anchor) : -1, visible.indexOf(end)];
  if (ends.includes(-1)) return;
  for (const box of visible.slice(Math.min(...ends), Math.max(...ends) + 1)) box.checked = end.checked;
  getSelection()?.removeAllRanges();
}

document.addEventListener("click", (event) => {
  const { target } = event;
  if (isCheckbox(target)) {
    if (event.shiftKey) selectRange(target);
    anchor = target;
    document.getElementById("bulk-result")?.remove();
    showCount();
  } else if (target instanceof Element) {
    if (target.closest("#select-all")) selectAll(true);
    if (target.closest("#bulk [type=reset]")) selectAll(false);
    if (target.closest("#bulk-result .dismiss")) {
      event.preventDefault();
      document.getElementById("bulk-result")?.remove();
    }
  }
});

document.addEventListener("keydown", (event) => {
  const { key, target } = event;
  if (key === "Enter" && isCheckbox(target)) {
    // Saves tabbing through the remaining rows.
    event.preventDefault();
    document.getElementById("select-all")?.focus();
  }
  if (key === "Enter" && !event.isComposing && target instanceof Element && target.matches("#entry-group, #entry-name")) {
    document.getElementById("publish-selection")?.click();
  }
  // In a field, a tooltip or the project switcher, Escape has its own meaning.
  const isOurs = isCheckbox(target) || !(target instanceof Element && target.closest("input, select, .switcher, .history-bar"));
  if (key === "Escape" && isOurs && !event.defaultPrevented) selectAll(false);
});

document.addEventListener("morphed", showCount);
addEventListener("pageshow", showCount);

// The result of an action is shown once. It leaves the URL, and the part of the page that live updates replace.
const result = document.getElementById("bulk-result");
if (result) {
  document.querySelector("footer")?.append(result);
  const url = new URL(location.href);
  for (const name of RESULT_PARAMETERS) url.searchParams.delete(name);
  history.replaceState(null, "", url);
}
