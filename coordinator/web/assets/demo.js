// The demo page: renders the coordinator's event stream and sends requests to break and restore the site. Updates
// happen in place, which avoids layout shifts and preserves the text selection. Screen readers announce only changes
// of the verdict.

const at = (id) => document.getElementById(id);

function write(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// Points a link to a page of the dashboard. Following it also signs in.
function writeLink(link, path) {
  link.dataset.to = path;
  link.setAttribute("href", path);
}

const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

const two = (number) => String(number).padStart(2, "0");

function writeTime(element, utc) {
  if (element.dateTime === utc) return;
  const time = new Date(utc);
  const clock = { hour: "2-digit", minute: "2-digit", second: "2-digit" };
  const today = time.toDateString() === new Date().toDateString();
  element.dateTime = utc;
  element.title = `${utc.slice(0, 19).replace("T", " ")} UTC`;
  write(element, time.toLocaleString([], today ? clock : { month: "short", day: "numeric", ...clock }));
}

function span(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${two(Math.floor(seconds % 60))} s`;
  return `${Math.floor(seconds / 3600)} h ${two(Math.floor((seconds % 3600) / 60))} min`;
}

function age(seconds) {
  if (seconds === null) return "";
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  return seconds < 3600 ? `${Math.floor(seconds / 60)} min ago` : `${Math.floor(seconds / 3600)} h ago`;
}

// Renders `items` into a list, reusing elements by key.
function fill(list, template, items, key, show, nothing) {
  const before = new Map([...list.children].map((element) => [element.dataset.key, element]));
  const after = items.map((item) => {
    const known = before.get(key(item));
    const element = known ?? at(template).content.cloneNode(true).firstElementChild;
    element.dataset.key = key(item);
    show(element, item);
    return element;
  });
  if (!after.length && nothing) {
    const none = before.get("") ?? document.createElement("li");
    none.dataset.key = "";
    none.className = "nothing";
    write(none, nothing);
    after.push(none);
  }
  const same = after.length === list.children.length && after.every((e, i) => e === list.children[i]);
  if (!same) list.replaceChildren(...after);
}

function showRegion(element, region) {
  element.className = region.text === region.vote ? `${region.vote} plain` : region.vote;
  write(element.querySelector(".name"), region.name);
  write(element.querySelector(".text"), region.text);
  write(element.querySelector(".age"), age(region.age_seconds));
}

function why(monitor) {
  const down = monitor.regions.filter((region) => region.vote === "down").length;
  const need = `quorum is ${monitor.required}`;
  if (down) return `${down} of ${counted(monitor.regions.length, "region")} ${down === 1 ? "votes" : "vote"} down; ${need}`;
  return monitor.reason || `no region votes down; ${need}`;
}

function showMonitor(element, monitor) {
  element.className = `card ${monitor.status}`;
  write(element.querySelector(".name"), monitor.name);
  write(element.querySelector(".pill"), monitor.status);
  write(element.querySelector(".target"), monitor.target);
  write(element.querySelector(".why"), why(monitor));
  fill(element.querySelector(".regions"), "region-row", monitor.regions, (r) => r.region, showRegion);
}

function showPing(element, ping) {
  element.className = ping.bad ? "down" : "up";
  element.title = `${ping.signal}, ${ping.at.slice(0, 19).replace("T", " ")} UTC`;
}

function showHeartbeat(element, heartbeat) {
  const since = (time) => (time ? (Date.now() - new Date(time)) / 1000 : null);
  const last = since(heartbeat.last_ping_at);
  element.className = `card ${heartbeat.status}`;
  write(element.querySelector(".name"), heartbeat.name);
  write(element.querySelector(".pill"), heartbeat.status);
  write(element.querySelector(".target"), `ping expected ${heartbeat.schedule}`);
  const said = last === null ? "no ping yet" : `last ping ${last < 1 ? "just now" : age(last)}`;
  write(element.querySelector(".why"), heartbeat.status === "down" && heartbeat.reason ? `${said} · ${heartbeat.reason}` : said);
  fill(element.querySelector(".pings"), "ping-row", heartbeat.pings.toReversed(), (p) => p.at, showPing);
}

function showIncident(element, incident) {
  const lasted = (new Date(incident.ended_at) - new Date(incident.started_at)) / 1000;
  element.className = incident.status;
  write(element.querySelector(".name"), incident.what);
  write(element.querySelector(".pill"), `${incident.scope}, ${incident.status}`);
  writeTime(element.querySelector("time"), incident.started_at);
  write(element.querySelector(".rest"), [incident.reason, incident.regions.join(", ")].filter(Boolean).join(" · "));
  write(element.querySelector(".lasted"), incident.ended_at ? `, lasted ${span(lasted)}` : "");
  writeLink(element.querySelector(".name"), `incidents/${incident.id}`);
  element.querySelector(".cut").title = `vigilmon incident why ${incident.id}`;
  write(element.querySelector("code"), element.querySelector(".cut").title);
}

function showMessage(element, message) {
  element.className = message.bad ? "down" : "up";
  write(element.querySelector(".name"), message.subject);
  writeTime(element.querySelector("time"), message.at);
  // The text begins with its subject.
  const text = message.text.startsWith(message.subject) ? message.text.slice(message.subject.length) : message.text;
  const lines = text.split("\n").filter(Boolean);
  const incident = /^https?:.*\b(incidents\/[\w-]+)$/.exec(lines.at(-1))?.[1];
  if (incident) lines.pop();
  write(element.querySelector(".rest"), lines.join("\n"));
  element.querySelector("a").hidden = !incident;
  writeLink(element.querySelector("a"), incident ?? "");
}

function verdict(monitors) {
  const count = (status) => monitors.filter((monitor) => monitor.status === status).length;
  const of = (number) => `${number} of ${counted(monitors.length, "monitor")}`;
  // The dashboard has more monitors, which stay up.
  if (count("down")) return ["down", `${counted(count("down"), "monitor")} ${count("down") === 1 ? "is" : "are"} down`];
  const partly = monitors.filter((monitor) => monitor.regions.some((region) => region.vote === "down")).length;
  if (partly) return ["degraded", `${of(partly)} failing in some regions`];
  if (count("degraded")) return ["degraded", `${of(count("degraded"))} degraded`];
  if (count("unknown")) return ["unknown", "Waiting for votes"];
  return ["up", "All monitors are up"];
}

// Where the site is broken: nowhere (""), in one region, or in all. Null if unknown.
let broken = null;
let one = "";

function site(state) {
  if (state.broken) return "The site is broken.";
  if (!state.broken_in.length) return "The site is healthy.";
  const where = `The site is broken for ${state.broken_in.join(", ")} only.`;
  const lacksQuorum = state.broken_in.length === 1 && state.monitors.every((monitor) => monitor.required > 1);
  return lacksQuorum ? `${where} One region is not a quorum, so this is not an outage.` : where;
}
let isRequestPending = false;

function updateButtons() {
  const enable = (button, isEnabled) => at(button).setAttribute("aria-disabled", String(!isEnabled));
  enable("break", broken === "" || broken === "one" ? !isRequestPending : false);
  enable("break-one", broken === "" && !isRequestPending);
  enable("mend", Boolean(broken) && !isRequestPending);
}

function showVerdict(status, text, site) {
  document.body.classList.remove("up", "down", "degraded", "unknown");
  document.body.classList.add(status);
  at("verdict").className = at("now").className = status;
  write(at("verdict-text"), text);
  write(at("site"), site);
  document.title = `${text} · Vigilmon demo`;
}

function show(state) {
  const now = state.broken ? "all" : state.broken_in.length ? "one" : "";
  if (broken !== now) isRequestPending = false;
  broken = now;
  one = state.one_region?.region ?? "";
  write(at("break-one"), `Break in ${state.one_region?.name ?? "one region"}`);
  document.body.classList.remove("lost");
  showVerdict(...verdict(state.monitors), site(state));
  updateButtons();
  fill(at("monitors"), "monitor-row", state.monitors, (m) => m.name, showMonitor);
  at("status-page").hidden = !state.status_page;
  at("status-page").setAttribute("href", state.status_page ?? "");
  at("jobs").hidden = !state.heartbeats.length;
  fill(at("heartbeats"), "heartbeat-row", state.heartbeats, (h) => h.name, showHeartbeat);
  fill(at("incidents"), "incident-row", state.incidents, (i) => i.id, showIncident, "No incidents yet.");
  fill(at("inbox"), "message-row", state.inbox, (m) => `${m.at} ${m.subject}`, showMessage, "No notifications yet.");
}

function lost() {
  document.body.classList.add("lost");
  broken = null;
  isRequestPending = false;
  showVerdict("unknown", "Connection to the coordinator lost", "Reconnecting. The data below may be out of date.");
  updateButtons();
}

async function ask(button) {
  const what = button === "break-one" ? `break?region=${encodeURIComponent(one)}` : button;
  if (at(button).getAttribute("aria-disabled") === "true") return;
  isRequestPending = true;
  updateButtons();
  try {
    const answer = await fetch(new URL(what, import.meta.url), { method: "POST", headers: { "x-vigilmon-demo": "1" } });
    if (!answer.ok) throw new Error(answer.statusText);
  } catch {
    isRequestPending = false;
    updateButtons();
    write(at("site"), "The request to the coordinator failed. Try again.");
  }
}

for (const what of ["break", "break-one", "mend"]) at(what).addEventListener("click", () => ask(what));
document.addEventListener("click", (event) => {
  const link = event.target.closest("a[data-to]");
  if (!link) return;
  event.preventDefault();
  const form = at("enter");
  form.elements.to.value = link.dataset.to;
  form.target = event.ctrlKey || event.metaKey || event.shiftKey ? "_blank" : "_self";
  form.submit();
});
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
if (zone) write(at("zone"), `Times are in ${zone}.`);

const events = new EventSource(new URL("events", import.meta.url));
events.onmessage = (event) => show(JSON.parse(event.data));
events.onerror = lost;
