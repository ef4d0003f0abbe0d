
// --- The timeline: whoever drags over it sees that time; while it has the focus, keys follow the links above it.

const instantAt = x => {
  const { from, to } = document.getElementById("timeline").dataset;
  const { left, width } = document.querySelector("#timeline .grid").getBoundingClientRect();
  const part = Math.min(1, Math.max(0, (x - left) / width));
  return Number(from) + part * (to - from);
};

const goTo = (from, to) => {
  const place = new URL(location);
  const text = at => new Date(at).toISOString().replace(/\.\d+/, "");
  place.searchParams.set("since", text(from));
  place.searchParams.set("until", text(to));
  location.assign(place);
};

// So near to where it began it is a click.
const A_CLICK = 8;
const SHORTEST = 10_000;

main.addEventListener("pointerdown", begin => {
  const plot = begin.target.closest("#timeline .plot");
  if (!plot || begin.button !== 0 || begin.clientX < plot.querySelector(".grid").getBoundingClientRect().left) return;
  const over = new AbortController();
  const selection = document.createElement("div");
  selection.className = "selection";
  const move = now => {
    if (!selection.isConnected && Math.abs(now.clientX - begin.clientX) < A_CLICK) return;
    plot.append(selection);
    selection.style.left = `${Math.min(begin.clientX, now.clientX) - plot.getBoundingClientRect().left}px`;
    selection.style.width = `${Math.abs(now.clientX - begin.clientX)}px`;
  };
  const end = now => {
    over.abort();
    if (!selection.isConnected) return;
    selection.remove();
    // The link over which it ended is not meant.
    const ignore = click => click.preventDefault();
    addEventListener("click", ignore, { capture: true, once: true });
    setTimeout(() => removeEventListener("click", ignore, { capture: true }));
    const [from, to] = [begin.clientX, now.clientX].map(instantAt).sort((a, b) => a - b);
    if (to - from >= SHORTEST) goTo(from, to);
  };
  addEventListener("pointermove", move, over);
  addEventListener("pointerup", end, over);
  addEventListener("pointercancel", () => (over.abort(), selection.remove()), over);
});

main.addEventListener("dragstart", event => event.target.closest("#timeline") && event.preventDefault());

main.addEventListener("keydown", event => {
  if (event.target.id !== "timeline" || event.ctrlKey || event.metaKey || event.altKey) return;
  const link = document.querySelector(`#times a[data-key="${CSS.escape(event.key)}"]`);
  if (!link) return;
  event.preventDefault();
  location.assign(`${link.href}#timeline`);
});

// Whoever came by a key goes on by keys.
if (location.hash === "#timeline") document.getElementById("timeline")?.focus();
