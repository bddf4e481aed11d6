// Progressive enhancements for forms. Without scripts, these controls are plain text fields.

const MARKS = /\p{M}/gu;
const OTHERS = /[^a-z0-9]+/g;
const ENDS = /^-|-$/g;
const GROUP = /^.*[/]/;
const ENTRY = /^(?:([^=]*)[/])?([^=]*)(?:=(.*))?$/;
const DURATION = /^(?:(\d+)d)?(?:(\d+)h)?(?:(\d+)m)?(?:(\d+)s?)?$/;
const UNITS = [["d", 86400], ["h", 3600], ["m", 60], ["s", 1]];
const SEPARATOR = /[\n&:=]/;
const BASE64_PADDING = /=+$/;
const CHECKBOXES_MAX = 8;
const ADD_ALL_MAX = 20;
const COLOUR = /[0-9a-f]{6}/i;
// The placeholder of a stored secret: a whole value, or that of a header, password or query parameter.
const STORED_SECRET = /(?<=^|[:=] ?)…(?=$|[\n&])/g;

function made(name, properties, attributes = {}) {
  const element = Object.assign(document.createElement(name), properties);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return element;
}

// Shows a field's validation error immediately. An empty string clears it.
function wrong(field, text) {
  const id = `${field.id}-wrong`;
  let said = document.getElementById(id);
  if (!said) {
    said = made("p", { id, className: "wrong-field" }, { role: "alert" });
    document.getElementById(`${field.id}-hint`).before(said);
  }
  said.textContent = text;
  said.hidden = !text;
  field.setAttribute("aria-invalid", Boolean(text));
  field.setAttribute("aria-describedby", `${id} ${field.id}-hint`);
}

// Pasting next to a stored secret replaces it. Clearing it on focus instead would let a stray key delete it.
document.addEventListener("paste", ({ target, clipboardData }) => {
  const caret = target.selectionStart;
  if (typeof caret !== "number" || caret !== target.selectionEnd) return;
  const pasted = clipboardData.getData("text").trimEnd().replace(BASE64_PADDING, "");
  // This may be a further header or parameter. The server rejects a secret that still has the placeholder.
  if (target.value !== "…" && SEPARATOR.test(pasted)) return;
  for (const { index } of target.value.matchAll(STORED_SECRET)) {
    if (caret === index || caret === index + 1) target.setSelectionRange(index, index + 1);
  }
});

// Derives the slug from the title until the user edits it: "Über uns" becomes "uber-uns".
function slug(title) {
  const plain = title.normalize("NFKD").replace(MARKS, "").replaceAll("ß", "ss").toLowerCase();
  return plain.replace(OTHERS, "-").slice(0, 60).replace(ENDS, "");
}

for (const field of document.querySelectorAll("input[data-made-of]")) {
  const title = document.getElementById(field.dataset.madeOf);
  let typed = field.value !== "";
  field.addEventListener("input", () => (typed = field.value !== ""));
  title.addEventListener("input", () => {
    if (!typed) field.value = slug(title.value);
  });
}

// The grace period that the server proposes for an interval (`propose_grace`), or "" if the interval is incomplete.
function proposedGrace(interval) {
  const [, ...counts] = interval.replaceAll(" ", "").match(DURATION) ?? [];
  const every = counts.reduce((sum, count, index) => sum + (count ?? 0) * UNITS[index][1], 0);
  let rest = every < 120 ? Math.ceil(every / 2) : Math.max(Math.floor(every / 600), 1) * 60;
  let text = "";
  for (const [unit, size] of UNITS) {
    if (rest >= size) text += `${Math.floor(rest / size)}${unit}`;
    rest %= size;
  }
  return text;
}

// The grace period of a new heartbeat follows its schedule until the user edits it.
for (const grace of document.querySelectorAll('input[data-script="grace"]')) {
  const { kind, every } = grace.form.elements;
  const propose = () => (kind.value === "cron" ? "10m" : proposedGrace(every.value));
  let proposed = propose();
  grace.form.addEventListener("input", (event) => {
    if (event.target !== every && event.target.name !== "kind") return;
    const isTyped = grace.value !== "" && grace.value !== proposed;
    proposed = propose();
    if (!isTyped) grace.value = proposed;
  });
}

// Collapses a long list of checkboxes to the names of the selected ones.
for (const list of document.querySelectorAll("#form .ways")) {
  const boxes = [...list.querySelectorAll('input[type="checkbox"]')];
  if (boxes.length <= CHECKBOXES_MAX) continue;
  const fieldset = list.closest("fieldset");
  const title = list.closest(".step-row")?.getAttribute("aria-label") ?? fieldset.querySelector("legend").textContent;
  const focused = list.querySelector("[autofocus]");
  const picker = made("details", { className: "picker", open: Boolean(focused) || fieldset.hasAttribute("aria-invalid") });
  const summary = made("summary", {});
  const show = () => {
    const names = boxes.filter((box) => box.checked).map((box) => box.parentElement.textContent.trim());
    const tags = names.map((textContent) => made("span", { className: "tag", textContent }));
    const none = made("span", { className: "none-selected", textContent: "None selected" });
    // An aria-label would hide the names from screen readers.
    summary.replaceChildren(made("span", { className: "unseen", textContent: `${title}: ` }), ...(tags.length ? tags : [none]));
  };
  list.before(picker);
  picker.append(summary, list);
  list.addEventListener("change", show);
  // The browser restores the checkboxes after Back.
  addEventListener("pageshow", show);
  show();
  // Moving it has removed its focus.
  focused?.focus();
}

// Numbers the lines of a text area, because its errors refer to them.
for (const code of document.querySelectorAll('textarea[data-script="line-numbers"]')) {
  const numbers = made("div", { className: "line-numbers" }, { "aria-hidden": "true" });
  code.before(numbers);
  const show = () => {
    numbers.dataset.numbers = code.value.split("\n").map((_, index) => index + 1).join("\n");
    numbers.style.setProperty("--scrolled", `${-code.scrollTop}px`);
  };
  code.addEventListener("input", show);
  code.addEventListener("scroll", show);
  show();
}

// Edits the entries of a status page as rows. The form still submits the text area.
for (const list of document.querySelectorAll('textarea[data-script="entries"]')) {
  const rows = made("div", { className: "entry-rows" });
  const hint = document.getElementById(`${list.id}-hint`);
  const button = (textContent, label, action) => {
    const element = made("button", { type: "button", className: "plain", textContent }, { "aria-label": label });
    element.addEventListener("click", action);
    return element;
  };
  const asText = button("Edit as text", "Edit as text", () => {
    rows.hidden = true;
    list.hidden = hint.hidden = false;
    list.focus();
  });
  let entries = [];
  const headings = made("div", { className: "entry-headings quiet" }, { "aria-hidden": "true" });
  headings.append(...["Monitor or heartbeat", "Public name", "Group"].map((textContent) => made("span", { textContent })));
  const rule = made("p", {
    className: "quiet",
    textContent: "Visitors see the public name. Rows with the same public name and group appear as one entry.",
  });
  const store = () => {
    const line = ({ group, name, shown }) => `${group.trim() && `${group}/`}${name}${shown.trim() && `=${shown}`}`;
    list.value = entries.map(line).join("\n");
  };
  // Rebuilds the rows, and focuses a button of the row at `index`.
  const rearranged = (index, selector) => {
    store();
    list.dispatchEvent(new Event("input"));
    (rows.querySelectorAll(".entry-row")[index]?.querySelector(selector) ?? asText).focus();
  };
  const row = (entry, index) => {
    const input = (part, heading, placeholder = heading) => {
      const label = `${heading} of ${entry.name}`;
      const element = made("input", { value: entry[part], placeholder, autocomplete: "off" }, { "aria-label": label });
      if (part === "group") Object.assign(element, { pattern: "[^=]*", title: "A group name cannot contain =" });
      element.addEventListener("input", () => {
        entry[part] = element.value;
        store();
      });
      return element;
    };
    const up = button("↑", `Move ${entry.name} up`, () => {
      entries.splice(index - 1, 2, entry, entries[index - 1]);
      rearranged(index - 1, "button:enabled");
    });
    up.disabled = index === 0;
    const remove = button("Remove", `Remove ${entry.name}`, () => {
      entries.splice(index, 1);
      rearranged(index, "button:last-child");
    });
    const [element, actions] = [made("div", { className: "entry-row" }), made("div", {})];
    actions.append(up, remove);
    const fields = [input("shown", "Public name", entry.name), input("group", "Group")];
    element.append(made("span", { textContent: entry.name }), ...fields, actions);
    return element;
  };
  const show = () => {
    entries = list.value.split("\n").filter((line) => line.trim()).map((line) => {
      const [, group = "", name = line, shown = ""] = line.match(ENTRY) ?? [];
      return { group, name: name.trim(), shown };
    });
    rows.replaceChildren(...(entries.length ? [headings, ...entries.map(row), rule] : []), asText);
  };
  list.addEventListener("input", show);
  show();
  list.before(rows);
  list.hidden = hint.hidden = true;
}

// Suggests names that are not in the list yet.
for (const offered of document.querySelectorAll("[data-adds-to]")) {
  const list = document.getElementById(offered.dataset.addsTo);
  const names = [...offered.querySelectorAll("li")];
  const available = () => names.filter((item) => !item.hidden);
  const add = (items, next) => {
    list.value = [list.value.trimEnd(), ...items.map((item) => item.textContent)].filter(Boolean).join("\n");
    list.dispatchEvent(new Event("input"));
    (next?.firstChild ?? (list.hidden ? list.parentElement.querySelector(".entry-rows > button") : list)).focus();
  };
  const all = made("button", { type: "button", textContent: "Add all" });
  all.addEventListener("click", () => add(available()));
  if (list.dataset.script === "entries") offered.append(all);
  const show = () => {
    // An entry is [GROUP/]NAME[=PUBLIC NAME], or NAME+NAME in a rotation.
    const entries = list.value.split("\n").flatMap((line) => line.split("=")[0].replace(GROUP, "").split("+"));
    const listed = new Set(entries.map((name) => name.trim()));
    for (const item of names) item.hidden = listed.has(item.textContent);
    const count = available().length;
    offered.hidden = count === 0;
    all.hidden = count < 2 || count > ADD_ALL_MAX;
  };
  for (const item of names) {
    const button = made("button", { type: "button", textContent: item.textContent });
    button.addEventListener("click", () => add([item], names.slice(names.indexOf(item) + 1).find((other) => !other.hidden)));
    item.replaceChildren(button);
  }
  list.addEventListener("input", show);
  show();
}

// An image is selected as a file and submitted as a data URL.
for (const text of document.querySelectorAll("input[data-image-max]")) {
  const most = Number(text.dataset.imageMax);
  const file = made("input", { type: "file", accept: ".svg,.png", id: text.id });
  for (const name of ["aria-describedby", "aria-invalid"]) {
    if (text.hasAttribute(name)) file.setAttribute(name, text.getAttribute(name));
  }
  const picture = made("img", { alt: "Current image" });
  const none = made("button", { type: "button", textContent: "Remove image" });
  const chosen = made("div", { className: "picture" });
  chosen.append(picture, file, none);
  text.removeAttribute("id");
  text.type = "hidden";
  text.before(chosen);
  const show = (url) => {
    text.value = url;
    picture.hidden = none.hidden = !url;
    if (url) picture.src = url;
  };
  show(text.value);
  const refuse = (why) => {
    wrong(file, why);
    // Blocks submission until another file is selected.
    file.setCustomValidity(why);
  };
  none.addEventListener("click", () => {
    file.value = "";
    refuse("");
    show("");
    file.focus();
  });
  file.addEventListener("change", () => {
    const [one] = file.files;
    if (!one) return;
    if (one.size > most) {
      return refuse(`The file is ${Math.ceil(one.size / 1000)} kB. The limit is ${most / 1000} kB.`);
    }
    refuse("");
    const reader = new FileReader();
    reader.addEventListener("load", () => show(reader.result));
    reader.readAsDataURL(one);
  });
}

// Keeps the color picker and its text field in sync.
for (const text of document.querySelectorAll("input[data-colour]")) {
  const picker = made("input", { type: "color" }, { "aria-label": "Choose a color" });
  const both = made("div", { className: "colour" });
  text.before(both);
  both.append(picker, text);
  const show = () => {
    const [digits] = (text.value || text.placeholder).match(COLOUR) ?? [];
    if (digits) picker.value = `#${digits.toLowerCase()}`;
  };
  show();
  text.addEventListener("input", show);
  picker.addEventListener("input", () => (text.value = picker.value));
}
