// The failed and pending timers of an object, or of all. Option: after for a later page.

import {openChange, submit} from "./change.js";
import {setText} from "./draw.js";
import {localTime, number, relative} from "./format.js";
import {place} from "./place.js";
import {problemReport} from "./report.js";
import {cluster} from "./status.js";
import {showPager, showTable} from "./table.js";

export const timersView = {
  section: "timers",
  request: () => ["timers", {name: place.object, after: place.after}],
  show(list) {
    showTable("failed", ["id", "failed", "call", "error", ""], list.failed.map(t =>
      [idText(t), relative(t.at), {text: t.call, style: "wrap"}, {text: errorText(t), style: "wrap error"}, {actions: timerActions(t)}]));
    setText("failed-note", list.failedProblem || failedNote(list));
    showTable("pending", ["id", "due", "local time", "call"], list.pending.map(t =>
      [t.deadline ? "row" : String(t.id), relative(t.at), localTime(t.at), pendingCall(t)]));
    setText("pending-note", list.pendingProblem || (list.pending.length ? "" : place.after ? "No more." : "None."));
    showPager("timers", list.next);
  },
};

function failedNote({failed, failedUnlisted}) {
  if (failedUnlisted) return `The cluster has ${number(failedUnlisted)} more that are not listed.`;
  return failed.length ? "" : "None.";
}

/**
 * @typedef {object} Timer
 * @property {number} id
 * @property {string} call
 * @property {string} [error]
 * @property {boolean} [deadline]
 * @property {boolean} [hold]
 * @property {boolean} [held]
 * @property {boolean} [retried]
 * @property {boolean} [afterFailure]
 */

/**
 * idText names a failed timer. The id of rows or of a hold means nothing to the user.
 * @param {Timer} timer
 */
const idText = ({id, deadline, hold}) => hold ? "hold" : deadline ? "rows" : String(id);

/** @param {Timer} timer */
const errorText = ({error, retried, held}) => error + (retried && !held ? "\nRetried automatically." : "");

/** @param {Timer} timer */
function pendingCall({call, afterFailure}) {
  return afterFailure ? {text: call + "\nThe next attempt. Rows have failed; see above.", style: "wrap unknown"} : {text: call, style: "wrap"};
}

/** @param {Timer} timer */
function timerActions(timer) {
  if (!cluster.mayDeploy) return [];
  /** @param {string} note */
  const retry = note => ({label: "Retry", timer, discard: false, note, run: confirmResolve});
  const discard = {label: "Discard", timer, discard: true, note: "Its call will never run.", run: confirmResolve};
  if (timer.hold) return [retry("The hold ends, and all overdue timers and rows of its object fire at once.")];
  if (timer.held) return [discard]; // only a retry of the hold releases it
  // A row stays due until its data changes, so it can't be discarded.
  if (timer.deadline) return [retry("The overdue rows of its index fire at once.")];
  return [retry("If its call fails again, it returns to this list."), discard];
}

/** @param {{label: string, timer: Timer, discard: boolean, note: string}} action */
function confirmResolve({label, timer, discard, note}) {
  async function apply() {
    const a = await submit("timer", {timer: {id: timer.id, discard}});
    return a.problem ? problemReport(a) : {text: `Applied at index ${a.view.index}.`};
  }
  openChange({title: `${label} ${timer.deadline ? "the" : "timer"} ${idText(timer)}?`, verb: label, note, shown: timer.call, apply});
}
