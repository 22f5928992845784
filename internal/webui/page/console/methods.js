// An object's methods, and the form that calls one. Option: method. A link never has arguments, or it
// could prepare a call for the user to confirm.

import {once, problemStyle, problemText, submit} from "./change.js";
import {patch} from "./draw.js";
import {go, place, urlOf} from "./place.js";
import {$, make, print} from "./shared.js";

export const methodsView = {
  section: "methods",
  ofObject: true,
  request: () => place.object && ["methods", {name: place.object, method: place.method}],
  outlastsProblems: () => Boolean($("form").querySelector("form")), // it may show an unknown outcome
  enter(before) {
    if (urlOf(before) !== urlOf(place)) $("form").replaceChildren();
  },
  show({doc, methods, form}) {
    const {object} = place;
    patch($("method-list"), methods.map(m => ({...m, object, chosen: m.name === form?.name})), m =>
      make("button", {"aria-pressed": String(m.chosen), onclick: () => go({view: "methods", object, method: m.name})}, m.name, m.isQuery ? make("small", {}, "query") : ""));
    const hint = !methods.length ? "This object has no methods that run in the cluster." : place.method ? `There is no method ${place.method}.` : "Choose a method.";
    patch($("form"), [{object, form, doc, hint}], () => form ? buildForm(object, form) : make("div", {}, buildDoc(doc), make("p", {class: "dim"}, hint)));
  },
};

// buildDoc shows a comment's paragraphs, `code` and **bold** text. Of a link it shows only the text.
function buildDoc(text) {
  const inline = part => {
    if (part.startsWith("`")) return make("code", {}, part.slice(1, -1));
    return make("b", {}, part.slice(2, -2));
  };
  return make("div", {class: "doc"}, ...text.split(/\n\s*\n/).map(paragraph => {
    const parts = paragraph.replace(/(?<![\w\]])\[([^[\]]+)\]\([^()\s]+\)/g, "$1").split(/(`[^`]+`|\*\*[^*]+\*\*)/);
    return make("p", {class: /^ {2}/m.test(paragraph) ? "lines" : ""}, ...parts.map((part, i) => i % 2 ? inline(part) : part));
  }));
}

function buildForm(object, form) {
  const about = [make("h2", {class: "mono"}, form.signature), buildDoc(form.doc)];
  if (!form.mayCall && !form.mayPreview) return make("div", {}, ...about, make("p", {class: "dim"}, "Your login may not use this method."));

  const controls = form.params.map(buildControl);
  const actingFor = textInput({placeholder: "nobody"});
  const result = make("pre", {id: "result", role: "status"});
  let turn = 0;
  async function send(dryRun) {
    const mine = ++turn;
    const args = form.params.map((p, i) => {
      const text = controls[i].value;
      return {name: p.name, text, syntax: p.optional && !text ? "lua" : p.syntax};
    });
    Object.assign(result, {className: "dim", textContent: dryRun ? "Trying it ..." : "Calling ..."});
    const a = await submit("call", {call: {object, method: form.name, args, as: actingFor.value, dryRun}});
    const text = a.problem ? problemText(a) : dryRun ? a.view.text : resultText(a.view);
    if (mine === turn) Object.assign(result, {className: a.problem ? problemStyle(a) : a.view.fails ? "error" : "", textContent: text});
    result.scrollIntoView({block: "nearest"});
    if (!dryRun && (mine !== turn || !result.checkVisibility())) print(a.problem ? "error" : "out", `${object}:${form.name}: ${text}`);
  }

  // Enter in a field presses the first button, which is Preview if there is one.
  const buttons = [
    form.mayPreview ? once(make("button", {class: "plain"}, "Preview"), () => send(true)) : "",
    form.mayCall ? once(make("button", {class: "primary"}, "Call"), () => send(false)) : make("span", {}, "Your login may preview this method, but not call it."),
  ];
  const holdsKey = event => event.repeat && event.key === "Enter" ? event.preventDefault() : undefined;
  return make("form", {onkeydown: holdsKey}, ...about,
    ...form.params.map((p, i) => buildField(p.name, p.type + (p.optional && p.type !== "any" ? ", optional" : ""), controls[i], p.doc)),
    buildField("Act for", "user, optional", actingFor, ""),
    make("div", {class: "buttons"}, ...buttons), result);
}

const resultText = ({text, index}) => (text || "No results.") + (index ? `\nApplied at index ${index}.` : "");
const textInput = attributes => make("input", {spellcheck: "false", autocapitalize: "off", autocomplete: "off", ...attributes});

function buildField(name, type, control, doc) {
  return make("label", {class: "field"}, make("span", {}, make("b", {}, name), " ", make("small", {}, type)), control, doc ? make("small", {}, doc) : "");
}

function buildControl({type, syntax, choices, optional}) {
  if (choices) return make("select", {}, ...(optional ? ["", ...choices] : choices).map(text => make("option", {value: text}, text)));
  if (syntax === "text") return textInput({placeholder: "text, without quotes"});
  if (syntax === "list") return textInput({placeholder: "Lua values, with commas"});
  return textInput({placeholder: ["number", "integer"].includes(type) ? "" : 'a Lua value: "text", 5, true or {a = 1}'});
}
