// @ts-check
// The menus of the navigation, and the search shortcut.

// A menu closes on Escape or a click elsewhere.
for (const menu of document.querySelectorAll(".switcher, #more")) {
  if (!(menu instanceof HTMLDetailsElement)) continue;
  document.addEventListener("click", ({ target }) => {
    if (target instanceof Node && !menu.contains(target)) menu.open = false;
  });
  document.addEventListener("keydown", ({ key }) => {
    if (key !== "Escape" || !menu.open) return;
    menu.open = false;
    menu.querySelector("summary")?.focus();
  });
}

// A confirmation that floats above the page closes when the focus leaves it, so that it covers no focused element.
document.addEventListener("focusin", ({ target }) => {
  for (const popup of document.querySelectorAll(".monitor-header .button-row details[open]")) {
    if (target instanceof Node && !popup.contains(target)) popup.removeAttribute("open");
  }
});

// The slash key focuses the page's search field, or else opens that of the overview.
document.addEventListener("keydown", (event) => {
  const { key, ctrlKey, altKey, metaKey, target } = event;
  const isTyping = target instanceof Element && target.matches("input:not([type=checkbox], [type=radio]), textarea, select");
  if (key !== "/" || ctrlKey || altKey || metaKey || isTyping) return;
  const field = document.querySelector("input.find, .find input[type=search]");
  const link = document.querySelector("a.search");
  if (field instanceof HTMLElement) field.focus();
  else if (link instanceof HTMLElement) link.click();
  else return;
  event.preventDefault();
});
