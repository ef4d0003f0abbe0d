"use strict";

// Pages are whole without this. It keeps what they say right while they are open.

const main = document.querySelector("main");

// --- Instants are told by how far they are, by the clock of the server.

let ahead = Number(main.dataset.now ?? Date.now()) - Date.now();

const span = seconds => {
  const [minutes, hours, days] = [60, 3600, 86400].map(unit => Math.floor(seconds / unit));
  const two = number => String(number).padStart(2, "0");
  if (minutes === 0) return `${Math.floor(seconds)}s`;
  if (hours === 0) return `${minutes}m`;
  if (days === 0) return `${hours}h ${two(minutes % 60)}m`;
  return days < 7 ? `${days}d ${two(hours % 24)}h` : `${days}d`;
};

const tellTimes = () => {
  for (const time of document.querySelectorAll("time[data-far], time[data-since], time[data-until]")) {
    const left = (Date.parse(time.dateTime) - Date.now() - ahead) / 1000;
    const far = span(Math.abs(left));
    let text = left > 0 ? `in ${far}` : `${far} ago`;
    if ("since" in time.dataset) text = far;
    if ("until" in time.dataset && left < 1) text = "now";
    if (time.textContent !== text) time.textContent = text;
  }
};

setInterval(tellTimes, 1000);

// --- What was done is said once, not again when the page is read again.

const address = new URL(location.href);
if (address.searchParams.has("said")) {
  address.searchParams.delete("said");
  history.replaceState(null, "", address);
}

// --- Parts that have changed are replaced.

// What a part says, but for how long ago it was, and what runs write: that comes by itself.
const bones = part => {
  const copy = part.cloneNode(true);
  copy.querySelectorAll("time, [data-output]").forEach(moving => moving.replaceChildren());
  // A form gets a new idempotency key each time that it is rendered.
  copy.querySelectorAll("input[name=once]").forEach(key => key.remove());
  return copy.outerHTML;
};

// Whoever fills in a form, marks a text or drags over a picture is not disturbed.
const isInUse = part =>
  part.querySelector("details[open]:not(.fold), input:focus, select:focus, .selection") !== null ||
  (!getSelection().isCollapsed && part.contains(getSelection().anchorNode));

// The output of each run as the events have sent it: an element, and whether it is stored output or a tail.
const outputs = new Map();

// Stored output always replaces the page's text, because the next event extends it. A tail may be older than that text,
// so it only fills the element if the page came from a daemon that does not have the run.
const restoreOutput = part => {
  for (const pre of part.querySelectorAll("[data-output]")) {
    const sent = outputs.get(pre.dataset.output);
    if (sent?.element.hasChildNodes() && (sent.isStored || !pre.hasChildNodes())) pre.replaceChildren(sent.element);
  }
};

const replace = (part, fresh) => {
  const focused = part.contains(document.activeElement) ? document.activeElement : null;
  const fold = focused?.matches(".fold > summary") && focused.parentNode.id;
  part.replaceWith(fresh);
  restoreOutput(fresh);
  const isSame = other =>
    fold ? other.parentNode.id === fold : focused.id ? other.id === focused.id : other.isEqualNode(focused);
  if (focused) [...fresh.querySelectorAll("a, button, summary, pre, figure")].find(isSame)?.focus({ preventScroll: true });
  fresh.querySelectorAll("pre.output").forEach(output => (output.scrollTop = output.scrollHeight));
};

// Resolves to the fingerprint of the state that the page now shows.
const readAgain = async () => {
  const answer = await fetch(location.href, { headers: { accept: "text/html" } });
  // A proxy answers like this while the daemon that it chose is down.
  if (answer.status >= 500) throw new Error(answer.statusText);
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  const now = page.querySelector("main[data-live]");
  // Signed out, say.
  if (!now) return location.reload();
  ahead = Number(now.dataset.now) - Date.now();
  for (const fold of document.querySelectorAll("details.fold")) page.getElementById(fold.id)?.toggleAttribute("open", fold.open);
  for (const part of document.querySelectorAll("[data-part]")) {
    const fresh = page.getElementById(part.id);
    if (fresh && !isInUse(part) && bones(part) !== bones(fresh)) replace(part, document.adoptNode(fresh));
  }
  document.querySelector("link[rel=icon]").href = page.querySelector("link[rel=icon]").getAttribute("href");
  if (document.title !== page.title) {
    document.title = page.title;
    document.getElementById("news").textContent = document.querySelector("h1").textContent;
  }
  for (const [run, { wasShown }] of outputs) if (wasShown && !outputElement(run)) outputs.delete(run);
  tellTimes();
  return new URL(now.dataset.live, location.href).searchParams.get("since");
};

// One after the other, and no more often than once a second.
let reading = null;
let isStale = false;
// Behind a proxy, the page can come from a daemon that has not yet seen what the stream announced, or that is down.
let announced = null;
let triesLeft = 0;
const refresh = () => {
  isStale = reading !== null;
  reading ??= readAgain()
    .then(shown => announced === null || shown === announced, () => false)
    .then(async isCurrent => {
      await new Promise(rest => setTimeout(rest, 1000));
      reading = null;
      if (isStale || (!isCurrent && triesLeft-- > 0)) refresh();
    });
};

const changed = event => {
  announced = event?.data ?? null;
  triesLeft = 2;
  refresh();
};

// --- The server says when.

const say = text => {
  document.getElementById("live").textContent = text;
};

const outputElement = run => document.querySelector(`[data-output="${CSS.escape(run)}"]`);

const removeUnterminatedLine = element => {
  while (element.lastChild && !element.lastChild.textContent.includes("\n")) element.lastChild.remove();
  const last = element.lastChild;
  if (last) last.textContent = last.textContent.slice(0, last.textContent.lastIndexOf("\n") + 1);
};

// Output is only ever inserted as text.
const write = ({ data }) => {
  const { run, text, append, replaces_line: replacesLine, spans } = JSON.parse(data);
  const pre = outputElement(run);
  const isAtEnd = pre && pre.scrollHeight - pre.scrollTop - pre.clientHeight < 40;
  const element = (append && outputs.get(run)?.element) || document.createElement("span");
  if (replacesLine) removeUnterminatedLine(element);
  let at = 0;
  for (const [length, className] of spans) {
    const textContent = text.slice(at, (at += length));
    element.append(className ? Object.assign(document.createElement("span"), { className, textContent }) : textContent);
  }
  // Only stored output has `append`.
  outputs.set(run, { element, isStored: append !== undefined, wasShown: pre !== null });
  if (!element.hasChildNodes()) return;
  if (pre && element.parentNode !== pre) pre.replaceChildren(element);
  if (isAtEnd) pre.scrollTop = pre.scrollHeight;
};

let source = null;
let reconnection = null;
let failures = 0;

const listen = () => {
  source?.close();
  clearTimeout(reconnection);
  source = new EventSource(main.dataset.live);
  source.addEventListener("open", () => {
    failures = 0;
    say("Live");
  });
  source.addEventListener("changed", changed);
  source.addEventListener("output", write);
  source.addEventListener("error", () => {
    say("Live updates stopped: the daemon is unreachable.");
    // The browser does not reconnect after an error status, which a proxy sends while one daemon is down.
    if (source.readyState !== EventSource.CLOSED) return;
    reconnection = setTimeout(() => document.hidden || (changed(), listen()), Math.min(30_000, 1000 * 2 ** failures++));
  });
};

if (main.dataset.live) {
  if (!document.hidden) listen();
  // Nobody looks at the tables for a page that nobody sees.
  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return source?.close();
    changed();
    listen();
  });
}

document.querySelectorAll("pre.output").forEach(output => (output.scrollTop = output.scrollHeight));
