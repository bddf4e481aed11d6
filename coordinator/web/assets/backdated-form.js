// @ts-check
// Lets the form for a backdated notice accept local times.

import { rfc3339 } from "./times.js";

for (const input of /** @type {NodeListOf<HTMLInputElement>} */ (document.querySelectorAll("#post-period input"))) {
  input.labels?.[0].querySelector(".zone")?.replaceChildren(Intl.DateTimeFormat().resolvedOptions().timeZone);
  // The typed value is also submitted, so that a rejected form can show it unchanged.
  input.form?.addEventListener("formdata", ({ formData }) => {
    if (!Number.isNaN(Date.parse(input.value))) formData.set(`${input.name}.utc`, rfc3339(input.value));
  });
}
