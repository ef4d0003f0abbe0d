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
  for (const time of document.querySelectorAll("time[data-far], time[data-since]")) {
    const left = (Date.parse(time.dateTime) - Date.now() - ahead) / 1000;
    const far = span(Math.abs(left));
    const text = "since" in time.dataset ? far : left > 0 ? `in ${far}` : `${far} ago`;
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

const LIVE_AGAIN = 30_000;

// What a part says, but for how long ago it was, and what runs write: that comes by itself.
const bones = part => {
  const copy = part.cloneNode(true);
  copy.querySelectorAll("time, [data-output]").forEach(moving => moving.replaceChildren());
  return copy.outerHTML;
};

// Whoever fills in a form, marks a text or drags over a picture is not disturbed.
const isInUse = part =>
  part.querySelector("details[open], input:focus, select:focus, .selection") !== null ||
  (!getSelection().isCollapsed && part.contains(getSelection().anchorNode));

// The stored output of each run, as the events have sent it.
const texts = new Map();

const replace = (part, fresh) => {
  const focused = part.contains(document.activeElement) ? document.activeElement : null;
  part.replaceWith(fresh);
  // The next event extends the text that the events have sent, which may differ from the text in the fresh page.
  for (const output of fresh.querySelectorAll("pre.output[data-output]")) {
    if (texts.has(output.dataset.output)) output.textContent = texts.get(output.dataset.output);
  }
  const isSame = other => (focused.id ? other.id === focused.id : other.isEqualNode(focused));
  if (focused) [...fresh.querySelectorAll("a, button, summary, pre, figure")].find(isSame)?.focus();
  fresh.querySelectorAll("pre.output").forEach(output => (output.scrollTop = output.scrollHeight));
};

const readAgain = async () => {
  const answer = await fetch(location.href, { headers: { accept: "text/html" } });
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  const now = page.querySelector("main[data-live]");
  // Signed out, say.
  if (!now) return location.reload();
  ahead = Number(now.dataset.now) - Date.now();
  for (const part of document.querySelectorAll("[data-part]")) {
    const fresh = page.getElementById(part.id);
    if (fresh && !isInUse(part) && bones(part) !== bones(fresh)) replace(part, document.adoptNode(fresh));
  }
  document.querySelector("link[rel=icon]").href = page.querySelector("link[rel=icon]").getAttribute("href");
  if (document.title !== page.title) {
    document.title = page.title;
    document.getElementById("news").textContent = document.querySelector("h1").textContent;
  }
  tellTimes();
};

// One after the other, and no more often than once a second.
let reading = null;
let isStale = false;
const changed = () => {
  isStale = reading !== null;
  reading ??= readAgain()
    .catch(() => {})
    .then(() => new Promise(rest => setTimeout(rest, 1000)))
    .then(() => {
      reading = null;
      if (isStale) changed();
    });
};

// --- The server says when.

const say = text => {
  document.getElementById("live").textContent = text;
};

const write = ({ data }) => {
  const { run, text, append } = JSON.parse(data);
  // Only stored output has `append`. A tail from memory is older than the one in a fresh page.
  if (append !== undefined) texts.set(run, append ? texts.get(run) + text : text);
  for (const output of document.querySelectorAll(`[data-output="${CSS.escape(run)}"]`)) {
    const isAtEnd = output.scrollHeight - output.scrollTop - output.clientHeight < 40;
    if (append) output.append(text);
    else output.textContent = text;
    if (isAtEnd) output.scrollTop = output.scrollHeight;
  }
};

let source = null;

const listen = () => {
  source?.close();
  source = new EventSource(main.dataset.live);
  source.addEventListener("open", () => say("Live"));
  source.addEventListener("changed", changed);
  source.addEventListener("output", write);
  source.addEventListener("error", () => {
    say("Live updates stopped: the daemon is unreachable.");
    // It gives up by itself if it was refused.
    if (source.readyState === EventSource.CLOSED) setTimeout(() => document.hidden || (changed(), listen()), LIVE_AGAIN);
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
