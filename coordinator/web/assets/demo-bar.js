// @ts-check
// The dashboard's buttons that break and fix the demo site. The live updates of the page show the effect.

const STATUS_DURATION = 5000;
const REQUEST_TIMEOUT = 10000;

const message = /** @type {HTMLElement} */ (document.querySelector("#demo [role=status]"));
let timer = 0;

/** @param {string} text */
function showStatus(text) {
  clearTimeout(timer);
  message.textContent = text;
  timer = setTimeout(() => (message.textContent = ""), STATUS_DURATION);
}

/** @param {HTMLElement} button */
async function send({ dataset: { url = "", done = "" } }) {
  // Screen readers announce a repeated status only if it was cleared.
  showStatus("");
  const request = { method: "POST", headers: { "x-vigilmon-demo": "1" }, signal: AbortSignal.timeout(REQUEST_TIMEOUT) };
  const response = await fetch(url, request).catch(() => null);
  showStatus(response?.status === 204 ? done : "The request failed.");
}

for (const button of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("#demo button"))) {
  button.addEventListener("click", () => send(button));
}
