// Formatting, and the parts that several views draw.

const number = n => n.toLocaleString("en");
const count = (n, one, many = one + "s") => number(n) + " " + (n === 1 ? one : many);
const entries = n => count(n, "entry", "entries");
const short = n => n === null ? "" : n >= 10 || n === 0 ? number(Math.round(n)) : String(Number(n.toPrecision(2)));
const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (/[.?!]$/.test(text) ? "" : ".");
const localTime = ms => new Date(ms).toLocaleString("sv"); // this locale writes 2030-12-31 23:59:59
const callName = c => c.method ? c.object + ":" + c.method : (c.object || "others") + " (read)";

function byteSize(bytes) {
  const [size, unit] = [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"]].find(([size]) => bytes >= size) || [1, "B"];
  return short(bytes / size) + " " + unit;
}

function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) || [1, "s"];
  return Math.floor(seconds / size) + " " + unit;
}

function relative(ms) {
  const seconds = (ms - Date.now()) / 1000;
  return seconds < 0 ? duration(-seconds) + " ago" : "in " + duration(seconds);
}

function setText(id, text) {
  if ($(id).textContent !== text) $(id).textContent = text;
}

// patch gives parent one child per item. A child is rebuilt only if its item has changed, so
// that polling disturbs neither the selection nor a click. The focus moves to the new child.
function patch(parent, items, build) {
  items.forEach((item, i) => {
    const old = parent.children[i];
    const json = JSON.stringify(item);
    if (old?.json === json) return;
    const child = Object.assign(build(item, old), {json});
    const hadFocus = old?.contains(document.activeElement);
    if (old) old.replaceWith(child);
    else parent.append(child);
    if (hadFocus) (child.querySelector("button") || child).focus({preventScroll: true});
  });
  while (parent.children.length > items.length) parent.lastChild.remove();
}

// showTable fills a table. A heading is a string or {text, opens, sorted}, and a cell a string or
// {text, style, span, opens, actions, id}. opens is the place that a click opens, and actions lists
// the calls that have a button. A cell flashes when the text of the same id changes.
function showTable(id, headings, rows) {
  const table = $(id);
  const head = table.createTHead();
  const body = table.tBodies[0] || table.createTBody();
  table.hidden = !rows.length;
  table.onkeydown = moveInTable;
  patch(head.rows[0] || head.insertRow(), headings, buildHeading);
  while (body.rows.length > rows.length) body.lastChild.remove();
  rows.forEach((cells, i) => patch(body.rows[i] || body.insertRow(), cells, buildCell));
  const first = body.querySelector("button");
  if (first) first.tabIndex = 0; // the arrow keys reach the others
}

function buildHeading(heading) {
  if (typeof heading === "string") return make("th", {scope: "col"}, heading);
  return make("th", {scope: "col", "aria-sort": heading.sorted}, make("button", {onclick: () => go(heading.opens)}, heading.text));
}

function buildCell(cell, old) {
  if (typeof cell === "string") return make("td", {}, cell);
  if (cell.actions) {
    return make("td", {class: "actions"}, ...cell.actions.map(a => make("button", {class: "plain", tabindex: -1, onclick: () => confirmCall(a)}, a.label)));
  }
  const content = cell.opens ? make("button", {tabindex: -1, onclick: () => go(cell.opens)}, cell.text) : cell.text;
  const td = make("td", {class: cell.style, colspan: cell.span}, content);
  td.shows = cell.id;
  if (cell.id && old?.shows === cell.id && old.textContent !== cell.text) td.classList.add("changed");
  return td;
}

// moveInTable moves the focus between a table's buttons with the arrow keys.
function moveInTable(event) {
  const step = {ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1]}[event.key];
  if (!step || event.altKey || event.metaKey) return; // those go back and forward
  const rows = [...event.currentTarget.rows].map(row => [...row.querySelectorAll("button")]).filter(buttons => buttons.length);
  const y = rows.findIndex(buttons => buttons.includes(event.target));
  const row = y >= 0 && rows[y + step[0]];
  if (!row) return;
  event.preventDefault();
  row[Math.min(rows[y].indexOf(event.target) + step[1], row.length - 1)]?.focus();
}

// pageButton makes a button open a place, or disables it if there is none.
function pageButton(id, to, state) {
  $(id).disabled = !to;
  $(id).onclick = () => go(to, {state});
}

// showPager sets up the buttons of a list that can only be read forwards. next is where its next page starts.
function showPager(name, next) {
  const earlier = history.state?.earlier || []; // a link has none, so Previous leads to the first page
  pageButton(name + "-previous", place.after && {...place, after: earlier.at(-1)}, {earlier: earlier.slice(0, -1)});
  pageButton(name + "-next", next && {...place, after: next}, {earlier: [...earlier, place.after]});
}
