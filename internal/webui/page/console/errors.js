// The calls that failed recently. They arrive with the status.

import {setText} from "./draw.js";
import {callName, duration} from "./format.js";
import {$} from "./shared.js";
import {cluster, noneNote, withheldNote} from "./status.js";
import {showTable} from "./table.js";

export const errorsView = {section: "errors"};

export function showErrors() {
  const errors = cluster.errors || [];
  const recent = errors.some(e => e.seconds_ago < 60);
  const tab = $("views").querySelector("[data-view=errors]");
  tab.classList.toggle("error", recent);
  tab.title = recent ? "Calls have failed in the last minute" : "";
  showTable("failures", ["when", "call", "node", "for", "error"], errors.map(e =>
    [duration(e.seconds_ago) + " ago", callName(e), e.node, {text: e.as || "", style: "wrap"}, {text: e.code + (e.message ? ": " + e.message : ""), style: "wrap error"}]));
  const retried = cluster.retried && "Attempts that clients retry, as after no_leader, are left out: " + cluster.retried + ". 'syncsh top' lists them.";
  setText("failures-note", withheldNote() || retried || (errors.length ? "" : noneNote()));
}
