// The list of objects.

import {patch, setText} from "./draw.js";
import {count, number} from "./format.js";
import {go, onPlace, place, poller} from "./place.js";
import {$, make} from "./shared.js";
import {cluster} from "./status.js";

let objectsSkipped = 0;
let objectsPerPage = 0;
let hasObjects = true; // until the list says otherwise

export const pollObjects = poller(() => ["objects", {text: $("search").value, skip: objectsSkipped}], a => {
  if (a.problem) return patch($("objects"), [a.problem], text => make("p", {class: "note error"}, text));
  const {objects, skip, matches, perPage} = a.view;
  const paged = matches > perPage;
  objectsSkipped = skip;
  objectsPerPage = perPage;
  patch($("objects"), objects, o => make("button", {title: o.name, "data-navigates": "", onclick: () => openObject(o)}, o.name, o.prototype ? make("small", {}, o.prototype) : ""));
  setText("matches", paged ? `${number(skip + 1)}–${number(skip + objects.length)} of ${number(matches)}` : count(matches, "object"));
  $("objects-previous").hidden = !paged;
  $("objects-next").hidden = !paged;
  $("objects-previous").disabled = skip === 0;
  $("objects-next").disabled = skip + objects.length >= matches;
  if (!place.object && place.view === "records" && objects.length) go(homeOf(objects[0]), {replace: true});
  markSelected();
  if (!$("search").value) hasObjects = matches > 0;
  showEmpty();
});

const firstSteps = `This cluster has no objects yet. Write a script here, or deploy a file or a built-in object:

    syncsh deploy FILE.lua
    syncsh deploy kv`;

// showEmpty says what to do if there is no object to open.
function showEmpty() {
  const isEmpty = !hasObjects && !place.object && place.view === "records";
  $("empty").hidden = !isEmpty;
  $("first-script").hidden = !isEmpty || !cluster.mayDeploy;
  if (!isEmpty) return;
  $("records").hidden = true;
  setText("empty", cluster.mayDeploy ? firstSteps : "This cluster has no object that your login may use.");
}
onPlace(showEmpty);

// markSelected also makes the list one stop for Tab. The arrow keys move in it.
function markSelected() {
  const buttons = [...$("objects").querySelectorAll("button")];
  const selected = buttons.find(b => b.title === place.object);
  for (const b of buttons) {
    b.setAttribute("aria-pressed", b === selected);
    b.tabIndex = b === (selected || buttons[0]) ? 0 : -1;
  }
}
onPlace(markSelected);

$("objects").onkeydown = event => {
  const before = event.target.previousElementSibling;
  const after = event.target.nextElementSibling;
  const next = {ArrowUp: before, ArrowLeft: before, ArrowDown: after, ArrowRight: after}[event.key];
  if (!next || event.altKey || event.metaKey) return;
  event.preventDefault();
  next.focus();
};

function listFrom(skip) {
  objectsSkipped = skip;
  $("objects").scrollTo(0, 0);
  return pollObjects();
}

const homeOf = ({name, views}) => ({view: views[0], object: name});

// openObject stays on the methods, the timers or the source, if one of those is shown and the login may see it.
function openObject(object) {
  const stays = place.object && place.view !== "jobs" && place.view !== "records" && object.views.includes(place.view);
  go(stays ? {view: place.view, object: object.name} : homeOf(object));
}

$("search").oninput = () => listFrom(0);
$("search").onkeydown = async event => {
  if (event.key !== "Enter") return;
  await listFrom(0);
  $("objects").querySelector("button")?.click();
};
$("objects-previous").onclick = () => listFrom(objectsSkipped - objectsPerPage);
$("objects-next").onclick = () => listFrom(objectsSkipped + objectsPerPage);
