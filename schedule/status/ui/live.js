// The page works without this file. It keeps the page fresh, and finds jobs while you type.
"use strict";

const askEvery = 2000; // ms, as the next three
const giveUpAfter = 8000;
const wholeEvery = 60000; // the tag of a page leaves out the nodes' latencies
const typingPause = 150;

const silence = document.querySelector("#silence");
const field = document.querySelector("#find");
let etag = null;
let shownAt = Date.now(); // when the server's clock on the page was right
let timer;
let asked = 0; // only the answer to the newest request counts

function refreshIn(ms) {
  asked++;
  clearTimeout(timer);
  timer = setTimeout(refresh, ms);
}

async function refresh() {
  if (document.hidden) return;
  const own = asked;
  try {
    // Not location.href: fetch refuses an address with a password.
    const reply = await fetch(location.origin + location.pathname + location.search, {
      headers: etag && Date.now() - shownAt < wholeEvery ? { "If-None-Match": etag } : {},
      signal: AbortSignal.timeout(giveUpAfter),
    });
    const text = await reply.text();
    if (own !== asked) return;
    if (reply.status !== 304) {
      const whole = show(new DOMParser().parseFromString(text, "text/html"));
      etag = whole ? reply.headers.get("ETag") : null;
    }
    silence.textContent = "";
  } catch {
    if (own !== asked) return;
    silence.textContent ||= "No answer since";
  }
  refreshIn(askEvery);
}

// show takes over the parts of a fresh page, but none in which text is selected, and reports
// whether that were all. It throws if this is another page, such as a login.
function show(fresh) {
  const parts = [...document.querySelectorAll("[data-live]")];
  if (parts.some((part) => !fresh.getElementById(part.id))) throw new Error("another page");
  const selection = getSelection();
  const free = parts.filter((part) =>
    part.id === "clock" || selection.isCollapsed || !selection.containsNode(part, true));
  for (const part of free) update(part, fresh.getElementById(part.id));
  document.title = fresh.title;
  patch(document.querySelector("[rel=icon]"), fresh.querySelector("[rel=icon]"));
  shownAt = Date.now();
  return free.length === parts.length;
}

// update keeps the focus on the same link, also if that has moved to another row.
function update(part, fresh) {
  const href = () => document.activeElement.getAttribute("href");
  const focused = part.contains(document.activeElement) && href();
  patch(part, fresh);
  if (focused && href() !== focused) {
    part.querySelector(`[href="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
  }
}

// patch replaces only what differs, so that tooltips and screen readers keep their places.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  const children = [...fresh.childNodes];
  if (old.childNodes.length !== children.length || !old.cloneNode().isEqualNode(fresh.cloneNode())) {
    old.replaceWith(fresh);
    return;
  }
  [...old.childNodes].forEach((child, i) => patch(child, children[i]));
}

// roughly is the function of that name in words.go.
function roughly(seconds) {
  if (seconds < 100) return `${Math.max(seconds, 0)} s`;
  if (seconds < 100 * 60) return `${Math.round(seconds / 60)} min`;
  if (seconds < 48 * 3600) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

// moveClocks counts on from the server's time, as long as the server answers.
function moveClocks() {
  if (document.hidden || silence.textContent) return;
  const set = (time, text) => { if (time.textContent !== text) time.textContent = text; };
  const clock = document.querySelector("#clock time");
  const passed = Date.now() - shownAt;
  const withoutZone = Date.parse(clock.dateTime.slice(0, 23) + "Z");
  set(clock, new Date(withoutZone + passed).toISOString().slice(11, 19));
  for (const time of document.querySelectorAll("time.until, time.since")) {
    const since = Math.floor((Date.parse(clock.dateTime) + passed - Date.parse(time.dateTime)) / 1000);
    set(time, roughly(time.className === "since" ? since : -since));
  }
}

field?.addEventListener("input", () => {
  history.replaceState(null, "", "?" + new URLSearchParams(new FormData(field.form)));
  refreshIn(typingPause);
});
addEventListener("keydown", (e) => {
  if (!field || e.key !== "/" || e.target === field || e.ctrlKey || e.metaKey) return;
  e.preventDefault();
  field.focus();
});
document.addEventListener("visibilitychange", () => refreshIn(0));
setInterval(moveClocks, 500);
refreshIn(askEvery);
