// @ts-check
// Updates the page to match new markup by changing only what differs. This preserves focus, selection,
// scroll position, open details and input.

/** @typedef {Map<string, Element>} ElementsById */

/** @param {Node} node */
const key = (node) => (node instanceof Element ? node.id : "");

/**
 * @param {Node} a
 * @param {Node} b
 */
const alike = (a, b) => a.nodeName === b.nodeName && key(a) === key(b);

/** @param {Iterable<Element>} elements */
const byId = (elements) => new Map([...elements].filter(key).map((element) => [element.id, element]));

/**
 * Whether an attribute is controlled by the user or by a script, and not by the server.
 * @param {Element} element
 * @param {string} name
 */
function isLocal(element, name) {
  if (name === "open") return element.nodeName === "DETAILS";
  if (name === "role" || name.startsWith("aria-value")) return element.matches(".history-bar");
  return (name === "title" || name === "data-shown") && element.nodeName === "TIME";
}

/**
 * @param {Element} from
 * @param {Element} to
 */
function morphAttributes(from, to) {
  for (const { name, value } of to.attributes) {
    if (from.getAttribute(name) !== value && !isLocal(from, name)) from.setAttribute(name, value);
  }
  for (const { name } of [...from.attributes]) {
    if (!to.hasAttribute(name) && !isLocal(from, name)) from.removeAttribute(name);
  }
}

/** @param {HTMLSelectElement} select */
const defaultValue = (select) => [...select.options].find((option) => option.defaultSelected)?.value;

/**
 * Keeps the user's choice when options move, unless the server now selects another one.
 * @param {HTMLSelectElement} from
 * @param {HTMLSelectElement} to
 * @param {ElementsById} rows
 */
function morphOptions(from, to, rows) {
  const value = defaultValue(from) === defaultValue(to) ? from.value : to.value;
  morphList(from, to, rows);
  if (from.value !== value && [...from.options].some((option) => option.value === value)) from.value = value;
}

/**
 * @param {Node} from
 * @param {Node} to
 * @param {ElementsById} rows
 */
function morphNode(from, to, rows) {
  if (!(from instanceof Element && to instanceof Element)) {
    if (from.nodeValue !== to.nodeValue) from.nodeValue = to.nodeValue;
    return;
  }
  // Fields belong to the user, and `data-kept` elements to a script.
  if (from.matches("input:not([type=hidden]), textarea, [data-kept]")) return;
  const isSameTime = from instanceof HTMLTimeElement && from.dateTime === to.getAttribute("datetime");
  morphAttributes(from, to);
  if (from instanceof HTMLSelectElement && to instanceof HTMLSelectElement) morphOptions(from, to, rows);
  else if (!isSameTime) morphList(from, to, rows);
}

/**
 * Replaces the rows in a new element with the existing ones, such as when a group appears.
 * @param {Element} inserted
 * @param {ElementsById} rows
 */
function reuseRows(inserted, rows) {
  for (const wanted of inserted.querySelectorAll("li[id]")) {
    const row = rows.get(wanted.id);
    if (!row) continue;
    rows.delete(row.id);
    wanted.replaceWith(row);
    morphNode(row, wanted, rows);
  }
}

/**
 * @param {Element} from
 * @param {ParentNode} to
 * @param {ElementsById} rows The list items that have not been placed yet. They can move to another list.
 */
function morphList(from, to, rows) {
  const children = byId(from.children);
  /** @type {Node | null} */
  let placed = null;
  const next = () => (placed ? placed.nextSibling : from.firstChild);
  for (const wanted of [...to.childNodes]) {
    const id = key(wanted);
    const at = next();
    let match = id ? (children.get(id) ?? rows.get(id)) : at;
    if (!id) while (match && key(match) && !alike(match, wanted)) match = match.nextSibling;
    if (match && alike(match, wanted)) {
      rows.delete(id);
      if (match !== at) from.insertBefore(match, at);
      morphNode(match, wanted, rows);
      placed = match;
    } else {
      from.insertBefore(wanted, at);
      if (wanted instanceof Element) reuseRows(wanted, rows);
      placed = wanted;
    }
  }
  for (let rest = next(); rest; rest = next()) rest.remove();
}

/**
 * Makes the children of `from` match those of `to`, then dispatches `morphed` on `from`.
 * @param {Element} from
 * @param {ParentNode} to
 */
export function morphChildren(from, to) {
  const focused = document.activeElement;
  morphList(from, to, byId(from.querySelectorAll("li[id]")));
  // Moving an element removes its focus.
  if (focused instanceof HTMLElement && focused.isConnected && focused !== document.activeElement) {
    focused.focus({ preventScroll: true });
  }
  from.dispatchEvent(new Event("morphed", { bubbles: true }));
}
