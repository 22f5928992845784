// What a call or an edit did, or would do.
//
// A report is {text, style, changes, remaining, changed, conflict}, all optional. A change is {path, old, new}, and
// remaining counts those that are not listed. changed says that somebody else has changed the data, and conflict has
// its text before and after that, as {was, now}.

import {count} from "./format.js";
import {make} from "./shared.js";

const unknownAdvice = "Outcome unknown: this may have happened, or may still happen. Check the data before you repeat it.";

export const problemReport = a => a.unknown ? {text: unknownAdvice + "\n" + a.problem, style: "unknown"} : {text: a.problem, style: "error", changed: a.changed};
export const previewReport = ({fails, text, ...report}) => fails ? {...report, text, style: "error"} : {...report, text: text + "\nThis is only a preview."};

export function showReport(element, {text, style, changes, remaining, conflict}) {
  element.replaceChildren();
  if (changes?.length) element.append(buildChanges(changes));
  if (remaining) element.append(make("p", {class: "note unknown"}, `And ${count(remaining, "more change")}.`));
  if (text) element.append(make("pre", {class: style}, text));
  if (conflict) element.append(buildConflict(conflict));
}

/**
 * buildConflict shows the lines that differ, or all of them if only their order does.
 * @param {{was: string, now: string}} conflict
 */
function buildConflict({was, now}) {
  const linesOnlyIn = (text, other) => {
    const others = new Set(other.split("\n"));
    return text.split("\n").filter(line => !others.has(line)).map(line => line.trim().replace(/,$/, "")).join("\n");
  };
  const [removed, added] = [linesOnlyIn(was, now), linesOnlyIn(now, was)];
  const [before, after] = removed || added ? [removed, added] : [was, now];
  const headings = ["was", "is now"].map(text => make("th", {scope: "col"}, text));
  const row = make("tr", {}, make("td", {class: "old"}, before), make("td", {class: "new"}, after));
  return make("table", {class: "conflict"}, make("thead", {}, make("tr", {}, ...headings)), make("tbody", {}, row));
}

function buildChanges(changes) {
  const headings = ["field", "old", "new"].map(text => make("th", {scope: "col"}, text));
  const rows = changes.map(c => make("tr", {}, make("td", {}, c.path), make("td", {class: "old"}, c.old), make("td", {class: "new"}, c.new)));
  return make("table", {}, make("thead", {}, make("tr", {}, ...headings)), make("tbody", {}, ...rows));
}
