// Searches as the user types.

const LIMIT = 20;
const DEBOUNCE_MS = 100;
// Longer than a server needs to try both replicas of a shard.
const TIMEOUT_MS = 2500;
const ATTEMPTS_MAX = 2;

const form = document.querySelector("#search");
const statusLine = document.querySelector("#status");
const resultList = document.querySelector("#results");
let latestSearch = 0;
let timer;

async function search() {
  const id = ++latestSearch;
  const parameters = new URLSearchParams(new FormData(form));
  history.replaceState(null, "", `?${parameters}`);
  if (!parameters.get("q").trim()) return show([], "");
  const started = performance.now();
  const { results, server, error } = await request(`search?${parameters}&limit=${LIMIT}`);
  // Responses can arrive out of order, and an old one must not replace a newer one.
  if (id !== latestSearch) return;
  if (!results) return show([], `The search failed (${error}). Press Enter to retry.`, true);
  const elapsed = Math.round(performance.now() - started);
  show(results, `${describe(results.length)} · ${elapsed} ms · coordinated by ${server}`);
}

// The balancer does not retry a request that is stuck on a paused server, so the page does.
async function request(url) {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      return await response.json();
    } catch {
      // A search changes nothing, so it is safe to repeat.
    }
  }
  return { error: "no response" };
}

function describe(count) {
  if (count === 0) return "No matches";
  if (count === LIMIT) return `First ${count} matches`;
  return count === 1 ? "1 match" : `${count} matches`;
}

function show(results, message, failed = false) {
  statusLine.textContent = message;
  statusLine.classList.toggle("failed", failed);
  resultList.replaceChildren(...results.map(entry));
}

function entry({ word, distance, definitions }) {
  const heading = element("h2", word);
  if (distance) heading.append(element("small", distance === 1 ? "1 edit" : `${distance} edits`));
  const list = element("ol", ...definitions.map((definition) => element("li", definition)));
  return element("article", heading, list);
}

// `append` inserts strings as text, never as HTML.
function element(tag, ...children) {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

form.addEventListener("input", () => {
  clearTimeout(timer);
  timer = setTimeout(search, DEBOUNCE_MS);
});
form.addEventListener("submit", (event) => {
  event.preventDefault();
  search();
});

const initial = new URLSearchParams(location.search);
form.elements.q.value = initial.get("q") ?? "";
form.elements.mode.value = initial.get("mode") ?? "prefix";
form.elements.q.focus();
search();
