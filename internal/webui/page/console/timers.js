// The failed and pending timers of an object, or of all. Option: after for a later page.

import {setText} from "./draw.js";
import {localTime, number, relative} from "./format.js";
import {place} from "./place.js";
import {cluster} from "./status.js";
import {showPager, showTable} from "./table.js";

export const timersView = {
  section: "timers",
  request: () => ["timers", {name: place.object, after: place.after}],
  show(list) {
    showTable("failed", ["id", "failed", "call", "error"], list.failed.map(t =>
      [String(t.id), relative(t.at), {text: t.call, style: "wrap"}, {text: t.error, style: "wrap error"}]));
    setText("failed-note", list.failedProblem || failedNote(list));
    showTable("pending", ["id", "due", "local time", "call"], list.pending.map(t =>
      [String(t.id), relative(t.at), localTime(t.at), {text: t.call, style: "wrap"}]));
    setText("pending-note", list.pendingProblem || (list.pending.length ? "" : place.after ? "No more." : "None."));
    showPager("timers", list.next);
  },
};

function failedNote({failed, failedUnlisted}) {
  const unlisted = failedUnlisted ? `The cluster has ${number(failedUnlisted)} more that are not listed. ` : "";
  if (!failed.length) return unlisted || "None.";
  return unlisted + (cluster.mayDeploy ? "In a terminal, 'syncsh timers retry' or 'syncsh timers discard' resolves them." : "");
}
