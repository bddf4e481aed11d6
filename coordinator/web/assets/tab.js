// @ts-check
// The title and favicon of the browser tab, which show how many monitors and heartbeats are down.

const icon = /** @type {HTMLLinkElement} */ (document.querySelector("link[rel=icon]"));
// Embedded, because it is needed when the coordinator cannot be reached.
const UNKNOWN_ICON = `data:image/svg+xml,${encodeURIComponent(
  "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 32 32'><rect width='32' height='32' rx='7' fill='#5c666c'/>" +
    "<text x='16' y='26' text-anchor='middle' font-family='Arial' font-weight='700' font-size='28' fill='#fff'>?</text></svg>",
)}`;

/** @type {number | null} */
let down = Number(document.body.dataset.down);
let title = down ? document.title.replace(`(${down}) `, "") : document.title;

function render() {
  document.title = down === 0 ? title : `(${down ?? "?"}) ${title}`;
  const file = down ? `down.svg?count=${down}` : "icon.svg";
  const url = down === null ? UNKNOWN_ICON : new URL(file, import.meta.url).href;
  if (icon.href !== url) icon.href = url;
}

/** @param {number | null} count The number that are down, or null if it is unknown. */
export function showDown(count) {
  down = count;
  render();
}

/** @param {string} heading */
export function showHeading(heading) {
  title = `${heading} · ${document.body.dataset.titleSuffix}`;
  render();
}
