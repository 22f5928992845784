// What a call or an edit did, or would do.
//
// A report is {text, style, changes, remaining}, all optional. A change is {path, old, new}, and remaining counts
// those that are not listed.

import {count} from "./format.js";
import {make} from "./shared.js";

const unknownAdvice = "Outcome unknown: this may have happened, or may still happen. Check the data before you repeat it.";

export const problemReport = a => a.unknown ? {text: unknownAdvice + "\n" + a.problem, style: "unknown"} : {text: a.problem, style: "error"};
export const previewReport = ({fails, text, ...report}) => fails ? {...report, text, style: "error"} : {...report, text: text + "\nThis is only a preview."};

export function showReport(element, {text, style, changes, remaining}) {
  element.replaceChildren();
  if (changes?.length) element.append(buildChanges(changes));
  if (remaining) element.append(make("p", {class: "note unknown"}, `And ${count(remaining, "more change")}.`));
  if (text) element.append(make("pre", {class: style}, text));
}

function buildChanges(changes) {
  const headings = ["field", "old", "new"].map(text => make("th", {scope: "col"}, text));
  const rows = changes.map(c => make("tr", {}, make("td", {}, c.path), make("td", {class: "old"}, c.old), make("td", {class: "new"}, c.new)));
  return make("table", {}, make("thead", {}, make("tr", {}, ...headings)), make("tbody", {}, ...rows));
}
