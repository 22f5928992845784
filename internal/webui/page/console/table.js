// Tables and their pagers.

import {patch} from "./draw.js";
import {go, place} from "./place.js";
import {$, make} from "./shared.js";

// showTable fills a table. A heading is a string or {text, opens, sorted}, and a cell a string or
// {text, style, span, opens, actions, id, label}. opens is the place that a click opens, and actions lists
// buttons as {label, run}; run gets that object. A cell flashes when the text of the same id changes.
// label stands for the heading in a table that hides those.
export function showTable(id, headings, rows) {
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
  return make("th", {scope: "col", "aria-sort": heading.sorted}, make("button", {"data-navigates": "", onclick: () => go(heading.opens)}, heading.text));
}

function buildCell(cell, old) {
  if (typeof cell === "string") return make("td", {}, cell);
  if (cell.actions) {
    return make("td", {class: "actions"}, ...cell.actions.map(a => make("button", {class: "plain", tabindex: -1, onclick: () => a.run(a)}, a.label)));
  }
  const content = cell.opens ? make("button", {tabindex: -1, "data-navigates": "", onclick: () => go(cell.opens)}, cell.text) : cell.text;
  const td = make("td", {class: cell.style, colspan: cell.span, "data-label": cell.label}, content);
  td.shows = cell.id;
  if (cell.id && old?.shows === cell.id && old.textContent !== cell.text) td.classList.add("changed");
  return td;
}

// moveInTable moves the focus between a table's buttons with the arrow keys.
function moveInTable(event) {
  const step = {ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1]}[event.key];
  if (!step || event.altKey || event.metaKey) return; // those go back and forward
  if (event.target.matches("td")) return event.target.querySelector("button")?.focus(); // a redraw has left the focus there
  const rows = [...event.currentTarget.rows].map(row => [...row.querySelectorAll("button")]).filter(buttons => buttons.length);
  const y = rows.findIndex(buttons => buttons.includes(event.target));
  const row = y >= 0 && rows[y + step[0]];
  if (!row) return;
  event.preventDefault();
  row[Math.min(rows[y].indexOf(event.target) + step[1], row.length - 1)]?.focus();
}

// pageButton makes a button open a place, or disables it if there is none.
export function pageButton(id, to, state) {
  $(id).disabled = !to;
  $(id).onclick = () => go(to, {state});
}

// showPager sets up the buttons of a list that can only be read forwards. next is where its next page starts.
export function showPager(name, next) {
  const earlier = history.state?.earlier || []; // a link has none, so Previous leads to the first page
  pageButton(name + "-previous", place.after && {...place, after: earlier.at(-1)}, {earlier: earlier.slice(0, -1)});
  pageButton(name + "-next", next && {...place, after: next}, {earlier: [...earlier, place.after]});
}
