// An object's methods, and the form that calls one. Option: method. A link never has arguments, or it
// could prepare a call for the user to confirm.

import {once, submit} from "./change.js";
import {patch} from "./draw.js";
import {go, place, urlOf} from "./place.js";
import {previewReport, problemReport, showReport} from "./report.js";
import {$, make, print} from "./shared.js";
import {cluster} from "./status.js";

export const methodsView = {
  section: "methods",
  ofObject: true,
  request: () => place.object && ["methods", {name: place.object, method: place.method}],
  outlastsProblems: () => Boolean($("form").querySelector("form")), // it may show an unknown outcome
  enter(before) {
    if (urlOf(before) !== urlOf(place)) $("form").replaceChildren();
  },
  show({doc, methods, form, indexes = []}) {
    const {object} = place;
    patch($("method-list"), methods.map(m => ({...m, object, chosen: m.name === form?.name})), m =>
      make("button", {"aria-pressed": String(m.chosen), onclick: () => go({view: "methods", object, method: m.name})}, m.name, m.isQuery ? make("small", {}, "query") : ""));
    const hint = !methods.length ? "This object has no methods that run in the cluster." : place.method ? `There is no method ${place.method}.` : "Choose a method.";
    patch($("form"), [{object, form, doc, indexes, hint}], () => form ? buildForm(object, form) : make("div", {}, buildDoc(doc), ...indexes.map(buildIndex), make("p", {class: "dim"}, hint)));
  },
};

/** @param {string} text */
function buildIndex(text) {
  return make("p", {class: "mono"}, text);
}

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
  const actingFor = textInput("input", cluster.acting || "nobody");
  const result = make("div", {id: "result", class: "report", role: "status"});
  let turn = 0;
  let isPreview = false; // the result is a preview, or will be
  async function send(dryRun) {
    const mine = ++turn;
    const args = form.params.flatMap((p, i) => argumentsOf(p, controls[i].value));
    isPreview = dryRun;
    showReport(result, {text: dryRun ? "Trying it ..." : "Calling ...", style: "dim"});
    const a = await submit("call", {call: {object, method: form.name, args, as: actingFor.value, dryRun}});
    const report = a.problem ? problemReport(a) : dryRun ? previewReport(a.view) : {text: resultText(a.view, form.results)};
    if (mine === turn) showReport(result, report);
    result.scrollIntoView({block: "nearest"});
    if (!dryRun && (mine !== turn || !result.checkVisibility())) print(a.problem ? "error" : "out", `${object}:${form.name}: ${report.text}`);
  }

  // The outcome of a call stays, since it may be unknown.
  function outdatePreview() {
    if (!isPreview) return;
    turn++;
    showReport(result, {});
  }

  // Enter in a field presses the first button, which is Preview if there is one.
  const buttons = [
    form.mayPreview ? once(make("button", {class: "plain"}, "Preview"), () => send(true)) : "",
    form.mayCall ? once(make("button", {class: "primary"}, "Call"), () => send(false)) : make("span", {}, "Your login may preview this method, but not call it."),
  ];
  function pressFirst(event) {
    const isEnter = event.key === "Enter" && !event.shiftKey && !event.isComposing;
    if (!isEnter || event.target.matches("button, select, .many")) return;
    event.preventDefault();
    if (!event.repeat) buttons.find(Boolean).click();
  }
  return make("form", {onkeydown: pressFirst, oninput: outdatePreview}, ...about,
    ...form.params.map((p, i) => buildField(p.name, p.type + (p.optional && p.type !== "any" ? ", optional" : ""), controls[i], p.doc)),
    buildField("Act for", "user, optional", actingFor, cluster.acting && `If this is empty, the call acts for ${cluster.acting}, as --as says.`),
    make("div", {class: "buttons"}, ...buttons), result);
}

// argumentsOf returns the arguments in a field. That of ... has one on each line.
function argumentsOf({name, syntax, optional}, text) {
  if (name === "...") return text ? text.replace(/\n$/, "").split("\n").map(line => ({name, text: line, syntax})) : [];
  return [{name, text, syntax: optional && !text ? "lua" : syntax}];
}

/**
 * @param {{results?: string[], index?: number}} outcome
 * @param {string[]} names of the declared results; one without a name has ""
 */
function resultText({results, index}, names) {
  const lines = results?.map((text, i) => names[i] ? `${names[i]} = ${text}` : text) ?? ["No results."];
  return lines.join("\n") + (index ? `\nApplied at index ${index}.` : "");
}

const textInput = (tag, placeholder) => make(tag, {spellcheck: "false", autocapitalize: "off", autocomplete: "off", placeholder});

function buildField(name, type, control, doc) {
  return make("label", {class: "field"}, make("span", {}, make("b", {}, name), " ", make("small", {}, type)), control, doc ? make("small", {}, doc) : "");
}

const placeholders = {text: "text, without quotes", number: "a number", word: 'text, 5, "5", true or {a = 1}'};

function buildControl({name, syntax, choices, optional}) {
  if (choices) return make("select", {}, ...(optional ? ["", ...choices] : choices).map(text => make("option", {value: text}, text)));
  const isMany = name === "...";
  const area = textInput("textarea", (isMany ? "on each line: " : "") + placeholders[syntax]); // an input would drop line breaks
  area.classList.toggle("many", isMany);
  area.rows = 1;
  area.oninput = () => {
    area.style.height = ""; // so that it can shrink
    area.style.height = area.scrollHeight + 2 * area.clientTop + "px";
  };
  return area;
}
