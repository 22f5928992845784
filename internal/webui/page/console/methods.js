// An object's methods. Option: method, whose form is then shown. A link never has arguments, or it
// could prepare a call for the user to confirm.

import {openForm} from "./callform.js";
import {buildDoc} from "./doc.js";
import {patch} from "./draw.js";
import {go, place, urlOf} from "./place.js";
import {$, make} from "./shared.js";

let showForm = null; // updates the form, which stays for as long as its place does

export const methodsView = {
  section: "methods",
  ofObject: true,
  request: () => place.object && ["methods", {name: place.object, method: place.method}],
  outlastsProblems: () => Boolean(showForm), // it may show an unknown outcome
  enter(before) {
    if (urlOf(before) === urlOf(place)) return;
    $("form").replaceChildren();
    showForm = null;
  },
  show({doc, methods, form, indexes = []}) {
    const {object, method} = place;
    patch($("method-list"), methods.map(m => ({...m, object, chosen: m.name === form?.name})), m =>
      make("button", {"aria-pressed": String(m.chosen), "data-navigates": "", onclick: () => go({view: "methods", object, method: m.name})},
        m.name, m.isQuery ? make("small", {}, "query") : ""));
    if (form) showForm ??= openForm($("form"), object, method);
    if (showForm) return showForm(form);
    const hint = !methods.length ? "This object has no methods that run in the cluster." : method ? `There is no method ${method}.` : "Choose a method.";
    patch($("form"), [{doc, indexes, hint}], () => make("div", {}, buildDoc(doc), ...indexes.map(buildIndex), make("p", {class: "dim"}, hint)));
  },
};

/** @param {string} text */
function buildIndex(text) {
  return make("p", {class: "mono"}, text);
}
