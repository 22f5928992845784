// Places and their URLs, and the polling of the view that is shown.
//
// A place is {view, object, path} and the view's options, all strings. Its URL is
// #/VIEW/OBJECT/KEY/KEY?OPTION=TEXT. Anybody can write one, so opening a place only reads.

import {patch, setText} from "./draw.js";
import {number} from "./format.js";
import {hasSecret} from "./session.js";
import {$, act, input, make, over, restart, world} from "./shared.js";

// The views by name. A view has:
//   section   the id of its element
//   request   returns the arguments of ask, which are polled while it is shown, or nothing
//   show      draws the response. It may return the ms until the next poll, or false for none
//   enter     is called first, for any place of the view, with the place before it
//   outdate   is called after the user has changed the state
//   lose      is called if the object, or a table on the path, does not exist
//   ofObject  it is a part of an object
//   outlastsProblems  returns true if it stays visible when its request fails
export const views = new Map();

export let place = {view: "records", object: "", path: []};
export let isLive = false; // a quorum has confirmed that the view is up to date
let scrollTo = null; // where the first response for this place scrolls to
let lastData = {view: "records", object: ""}; // where the button Data leads

let allowed = {object: "", views: []}; // the views of the latest object that the login may see

/**
 * @param {string} object
 * @param {string[]} views
 */
export function setViews(object, views) {
  allowed = {object, views};
}

/**
 * permitted returns a place, or else its object's first view if the login may not see that place.
 * @param {{view: string, object: string}} to
 */
function permitted(to) {
  const {object, views} = allowed;
  return object && to.object === object && !views.includes(to.view) ? {view: views[0], object} : to;
}

const placeListeners = [];

// onPlace calls a function whenever a place has been opened.
export const onPlace = listener => placeListeners.push(listener);

export function urlOf({view, object, path = [], ...options}) {
  const segments = object ? [view, object, ...path] : [view];
  const query = Object.entries(options).filter(([, text]) => text).map(([name, text]) => name + "=" + encodeURIComponent(text.toWellFormed()));
  return "#/" + segments.map(encodeURIComponent).join("/") + (query.length ? "?" + query.join("&") : "");
}

function placeOf(hash) {
  const home = {view: "records", object: "", path: []};
  const [, route = "", query] = /^#\/([^?]*)\??(.*)/s.exec(hash) || [];
  try {
    const [view, object = "", ...path] = route.split("/").map(decodeURIComponent);
    return views.has(view) ? {...Object.fromEntries(new URLSearchParams(query)), view, object, path} : home;
  } catch { // a malformed escape
    return home;
  }
}

// go opens a place. With replace, Back skips the present one.
export function go(to, {replace = false, state = null} = {}) {
  const url = urlOf(to);
  if (replace || url === location.hash) history.replaceState(state, "", url);
  else history.pushState(state, "", url);
  showPlace();
}

addEventListener("popstate", () => {
  if (hasSecret()) restart(); // syncsh was restarted, and its new address entered
  else showPlace();
});

export function showPlace() {
  const before = place;
  place = placeOf(location.hash);
  if (place.object) lastData = {view: place.view === "jobs" ? "jobs" : "records", object: place.object};
  const view = views.get(place.view);
  const sameData = urlOf(tableAt(before)) === urlOf(tableAt(place)) && before.view === place.view;
  const hadFocus = document.querySelector("main").contains(document.activeElement);
  for (const dialog of document.querySelectorAll("dialog[open]")) {
    if (dialog.dispatchEvent(new Event("cancel", {cancelable: true}))) dialog.close(); // it may have typing to ask about
  }
  for (const section of document.querySelectorAll("main > section")) {
    if (section.id !== view.section) section.hidden = true;
    else if (!sameData) section.hidden = Boolean(view.request); // until its response arrives
  }
  scrollTo = sameData ? {top: 0} : {top: 0, left: 0};
  setText("problem", "");
  setText("lag", "");
  setText("script", "");
  $("tools").hidden = true;
  if (isSearch(before) && !isSearch(place)) act("stop");
  showHeader();
  view.enter?.(before);
  if (hadFocus && !document.activeElement.checkVisibility()) document.querySelector("main").focus();
  pollView();
  for (const listener of placeListeners) listener();
}

// refreshView reads the present place again, after a change.
export function refreshView() {
  views.get(place.view).outdate?.();
  pollView();
}

export const isSearch = at => at.view === "records" && Boolean(at.filter || at.sort);

// tableAt returns the place that shows the first records at the path of a place.
export const tableAt = ({object, path}) => ({view: "records", object, path});

// isOfObject reports whether the present place belongs to the view Data.
const isOfObject = () => Boolean(place.object || views.get(place.view).ofObject);

function showHeader() {
  const {view, object, path} = place;
  for (const b of $("views").children) b.setAttribute("aria-pressed", b.dataset.view === (isOfObject() ? "records" : view));
  for (const b of $("parts").children) b.setAttribute("aria-pressed", b.dataset.view === view);
  $("place").hidden = !isOfObject();
  $("parts").hidden = !object;
  const labels = object ? [object, ...path] : [view === "source" ? "New script" : "No object"];
  patch($("path"), labels.map((label, i) => ({label, to: tableAt({object, path: path.slice(0, i)})})), ({label, to}) =>
    make("button", {disabled: !object, "data-navigates": "", onclick: () => go(permitted(to))}, label.length > 200 ? label.slice(0, 200) + "..." : label));
  input.placeholder = "?" + lastData.object;
}

for (const b of $("views").children) b.onclick = () => go(b.dataset.view === "records" ? permitted(lastData) : {view: b.dataset.view});
for (const b of $("parts").children) b.onclick = () => go({view: b.dataset.view, object: place.object});

// poller returns a function that starts polling anew, and discards the responses that are
// still in flight. request and show are as in a view.
export function poller(request, show) {
  let turn = 0;
  let timer;
  let lastTook = 0;
  return async function poll() {
    const mine = ++turn;
    const began = performance.now();
    const args = request();
    clearTimeout(timer);
    if (!args || over || !world) return;
    if (document.hidden) {
      timer = setTimeout(poll, 1000);
      return;
    }
    const a = await act(...args);
    if (!a || mine !== turn) return;
    const took = a.problem || a.lag ? 0 : performance.now() - began;
    const pause = show(a) ?? pauseAfter(a, Math.min(took, lastTook)); // a single slow one may have waited for a node
    lastTook = took;
    if (!a.denied && pause !== false) timer = setTimeout(poll, pause);
  };
}

// pauseAfter returns the ms until the next poll. A slow request is repeated less often. So is a failed one,
// which would crowd out the cluster's recent errors.
function pauseAfter({lost, outage, problem}, took) {
  if (lost || outage) return 1000;
  return problem ? 4000 : Math.min(Math.max(3 * took, 1000), 3000);
}

// indexText names the state that a view of the present has read.
export const indexText = index => (isLive ? "live, index " : "index ") + number(index);

export const pollView = poller(() => views.get(place.view).request?.(), a => {
  const view = views.get(place.view);
  isLive = !a.lag;
  setText("lag", a.lag ? `Not live: ${a.lag}.` : "");
  setText("problem", a.problem || "");
  $(view.section).hidden = Boolean(a.problem) && !view.outlastsProblems?.();
  if (a.missing) view.lose?.();
  if (a.problem) return;
  if (scrollTo) $(view.section).querySelector(".scroll")?.scrollTo(scrollTo); // a hidden one can't be scrolled
  scrollTo = null;
  return view.show(a.view);
});

// Nothing is read while the page is hidden.
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) pollView();
});
