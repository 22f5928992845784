// The form that calls a method. A deploy may change the method at any time, so each part of the form is drawn by itself.

import {once, submit} from "./change.js";
import {buildDoc} from "./doc.js";
import {argumentsDraft, keepArguments} from "./drafts.js";
import {patch} from "./draw.js";
import {pollView} from "./place.js";
import {previewReport, problemReport, showReport} from "./report.js";
import {make, print} from "./shared.js";
import {cluster} from "./status.js";

/**
 * @typedef {{name: string, type: string, doc: string, optional: boolean, syntax: string, choices?: string[]}} Param
 * @typedef {{signature: string, doc: string, params: Param[], results: string[], mayCall: boolean, mayPreview: boolean, shape: string}} Form
 */

const actingField = "Act for"; // no parameter's name has a space

/**
 * openForm puts an empty form into parent.
 * @param {HTMLElement} parent
 * @param {string} object
 * @param {string} method
 * @returns {(form?: Form) => void} a function that draws the method as it is now, or says that it is gone
 */
export function openForm(parent, object, method) {
  const about = make("div", {});
  const fields = make("div", {});
  const unused = make("div", {role: "status"});
  const buttons = make("div", {class: "buttons"});
  const result = make("div", {id: "result", class: "report", role: "status"});
  const call = `${object}:${method}`;
  const typed = argumentsDraft(call); // by the name of the field, which may be gone
  let shown = null;
  let turn = 0;
  let isPreview = false; // the result is a preview, or will be

  /** @param {boolean} dryRun */
  async function send(dryRun) {
    const mine = ++turn;
    const {params, results, shape} = shown;
    const texts = controlsOf(fields).map(control => control.value);
    const args = params.flatMap((p, i) => argumentsOf(p, texts[i]));
    isPreview = dryRun;
    showReport(result, {text: dryRun ? "Trying it ..." : "Calling ...", style: "dim"});
    const before = JSON.stringify([...typed]);
    const a = await submit("call", {call: {object, method, args, as: texts.at(-1), dryRun, shape}});
    if (a.changed) pollView();
    if (!dryRun && !a.problem && JSON.stringify([...typed]) === before) keepArguments(call, new Map());
    const report = a.problem ? problemReport(a) : dryRun ? previewReport(a.view) : {text: resultText(a.view, results)};
    if (mine === turn) showReport(result, report);
    if (mine === turn && a.changed) isPreview = false; // so that the refusal outlasts the redraw
    result.scrollIntoView({block: "nearest"});
    if (!dryRun && (mine !== turn || !result.checkVisibility())) print(a.problem ? "error" : "out", `${call}: ${report.text}`);
  }

  // The outcome of a call stays, since it may be unknown.
  function outdatePreview() {
    if (!isPreview) return;
    turn++;
    showReport(result, {});
  }

  function noteTyping({target}) {
    typed.set(target.name, target.value);
    keepArguments(call, typed);
    fitHeight(target);
    outdatePreview();
  }

  // Enter in a field presses the first button, which is Preview if there is one.
  function pressFirst(event) {
    const isEnter = event.key === "Enter" && !event.shiftKey && !event.isComposing;
    if (!isEnter || !event.target.matches("input, textarea:not(.many)")) return;
    event.preventDefault();
    if (!event.repeat) buttons.querySelector("button").click();
  }

  // The buttons outlast a redraw, since they know whether a call is in flight.
  const offers = {
    preview: once(make("button", {class: "plain"}, "Preview"), () => send(true)),
    call: once(make("button", {class: "primary"}, "Call"), () => send(false)),
    onlyPreview: make("span", {}, "Your login may preview this method, but not call it."),
    denied: make("span", {}, "Your login may not use this method."),
    gone: make("span", {}, `There is no method ${method}.`),
  };

  parent.replaceChildren(make("form", {onkeydown: pressFirst, oninput: noteTyping}, about, fields, unused, buttons, result));
  return form => {
    shown = form;
    patch(about, form ? [[form.signature, form.doc]] : [], ([signature, doc]) => make("div", {}, make("h2", {class: "mono"}, signature), buildDoc(doc)));
    const params = form?.mayCall || form?.mayPreview ? [...form.params, actingParam()] : [];
    const built = patch(fields, params, p => buildField(p, typed.get(p.name)));
    built.forEach(field => fitHeight(field.control));
    if (built.length) outdatePreview();

    const controls = controlsOf(fields);
    const homeless = [...typed].filter(([name, text]) => text && !controls.some(c => c.name === name && c.value === text));
    patch(unused, homeless, buildUnused);
    const offered = offersOf(form).map(name => offers[name]);
    if (offered.length !== buttons.children.length || offered.some((offer, i) => offer !== buttons.children[i])) buttons.replaceChildren(...offered);
  };
}

/** @param {Form} [form] */
function offersOf(form) {
  if (!form) return ["gone"];
  if (!form.mayPreview) return [form.mayCall ? "call" : "denied"];
  return ["preview", form.mayCall ? "call" : "onlyPreview"];
}

/** @param {HTMLElement} fields */
const controlsOf = fields => [...fields.children].map(label => label.control);

/** @returns {Param} */
function actingParam() {
  const doc = cluster.acting ? `If this is empty, the call acts for ${cluster.acting}, as --as says.` : "";
  return {name: actingField, type: "user", optional: true, syntax: "text", doc};
}

/**
 * argumentsOf returns the arguments in a field. That of ... has one on each line.
 * @param {Param} param
 * @param {string} text
 */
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

/**
 * @param {Param} p
 * @param {string} [text]
 */
function buildField(p, text) {
  const control = buildControl(p);
  control.name = p.name;
  if (text !== undefined) control.value = text;
  const type = p.type + (p.optional && p.type !== "any" ? ", optional" : "");
  return make("label", {class: "field"}, make("span", {}, make("b", {}, p.name), " ", make("small", {}, type)), control, p.doc ? make("small", {}, p.doc) : "");
}

const placeholders = {text: "text, without quotes", number: "a number", word: 'text, 5, "5", true or {a = 1}'};
const plainText = {spellcheck: "false", autocapitalize: "off", autocomplete: "off"};

/** @param {Param} param */
function buildControl({name, syntax, choices, optional}) {
  if (name === actingField) return make("input", {...plainText, placeholder: cluster.acting || "nobody"});
  if (choices) return make("select", {}, ...(optional ? ["", ...choices] : choices).map(text => make("option", {value: text}, text)));
  const isMany = name === "...";
  const placeholder = (isMany ? "on each line: " : "") + placeholders[syntax];
  return make("textarea", {...plainText, placeholder, rows: 1, class: isMany && "many"}); // an input would drop line breaks
}

/** @param {HTMLElement} control */
function fitHeight(control) {
  if (!control.matches("textarea")) return;
  control.style.height = ""; // so that it can shrink
  if (control.value) control.style.height = control.scrollHeight + 2 * control.clientTop + "px";
}

/** @param {[string, string]} field the name and the text of a field that the form no longer has */
function buildUnused([name, text]) {
  return make("div", {class: "report"}, make("p", {class: "unknown"}, `The method has changed, so what you entered as ${name} is not sent:`), make("pre", {}, text));
}
