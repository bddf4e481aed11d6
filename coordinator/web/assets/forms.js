// Progressive enhancements for forms. Without scripts, these controls are plain text fields.

const MARKS = /\p{M}/gu;
const OTHERS = /[^a-z0-9]+/g;
const ENDS = /^-|-$/g;
const GROUP = /^.*[/]/;
const COLOUR = /[0-9a-f]{6}/i;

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

// Suggests names that are not in the list yet.
for (const offered of document.querySelectorAll("[data-adds-to]")) {
  const list = document.getElementById(offered.dataset.addsTo);
  const names = [...offered.querySelectorAll("li")];
  const show = () => {
    // An entry is [GROUP/]NAME[=PUBLIC NAME].
    const listed = new Set(list.value.split("\n").map((line) => line.split("=")[0].replace(GROUP, "").trim()));
    for (const item of names) item.hidden = listed.has(item.textContent);
    offered.hidden = names.every((item) => item.hidden);
  };
  for (const item of names) {
    const button = made("button", { type: "button", textContent: item.textContent });
    button.addEventListener("click", () => {
      const next = names.slice(names.indexOf(item) + 1).find((other) => !other.hidden);
      list.value = [list.value.trimEnd(), item.textContent].filter(Boolean).join("\n");
      show();
      (next?.firstChild ?? list).focus();
    });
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
