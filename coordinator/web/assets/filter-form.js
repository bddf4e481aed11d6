// @ts-check
// Enhances the filter forms of the incident list and the uptime report.

const form = document.querySelector("form.filter-form");
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

// The navigation opens the report in the browser's zone. The link is changed on use, because live updates restore it.
for (const type of ["pointerdown", "click"]) {
  document.addEventListener(type, ({ target }) => {
    const link = target instanceof Element && target.closest("nav a[href$='reports/uptime']");
    if (link instanceof HTMLAnchorElement && zone !== "UTC") link.search = String(new URLSearchParams({ tz: zone }));
  });
}

// Keeps empty filters out of the URL.
form?.addEventListener("formdata", (event) => {
  const { formData } = /** @type {FormDataEvent} */ (event);
  for (const [name, value] of [...formData]) {
    if (value === "") formData.delete(name);
  }
  // New dates are in the browser's zone, like the times on the page.
  const hasDates = ["since", "until"].some((name) => formData.has(name));
  if (hasDates && zone !== "UTC" && form.hasAttribute("data-local-dates")) formData.set("tz", zone);
});

// A period and dates exclude each other, so the one that was changed last applies.
form?.addEventListener("change", ({ target }) => {
  const period = form.querySelector("select[name=period]");
  if (!(period instanceof HTMLSelectElement)) return;
  const dates = [...form.querySelectorAll("input")].filter(({ name }) => name === "since" || name === "until");
  if (target !== period) {
    if (dates.some((date) => date.value)) period.value = "";
  } else if (period.value) {
    for (const date of dates) date.value = "";
  }
  period.options[0].textContent = dates.some((date) => date.value) ? "Selected dates" : "Any time";
});
