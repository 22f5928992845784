// The changes that the view of a queue's jobs offers, and their dialogs.

import {openChange, submit} from "./change.js";
import {count} from "./format.js";
import {problemReport} from "./report.js";

const batchMax = 1000; // the jobs that a queue handles in one call

// jobActions returns the buttons of a job, given the methods that the login may call. subject is {object, state, job}.
export function jobActions(methods, subject) {
  return offered(methods, subject, {
    remove: {label: "Cancel job", run: confirmRemove},
    revive: {label: "Revive", run: confirmRevive},
    forget: {label: "Forget", run: confirmForget},
  });
}

// queueActions is like jobActions for the whole queue. subject is {object, state, total, waiting}, where waiting counts
// the reserved and the delayed jobs.
export function queueActions(methods, subject) {
  return offered(methods, subject, {
    revive_all: subject.total > 0 && {label: "Revive all", run: confirmReviveAll},
    retry_now: {label: "Retry now", run: confirmRetryNow},
    purge: subject.total > 0 && {label: "Purge", run: confirmPurge},
    pause: {label: "Pause", run: confirmPause},
    resume: {label: "Resume", run: confirmResume},
  });
}

const offered = (methods, subject, actions) => methods.filter(method => actions[method]).map(method => ({...actions[method], ...subject, method}));

// call calls the method of an action. Its arguments are Lua constants.
function call({object, method}, constants) {
  const args = constants.map(constant => ({name: "argument", text: String(constant), syntax: "lua"}));
  return submit("call", {call: {object, method, args}});
}

// confirmCall asks before one call, which returns nil or false if it did nothing. inVain says why it would.
function confirmCall(action, {title, note, constants = [], inVain}) {
  const {label, job} = action;
  const shown = job && (job.key ? `key    ${job.key}\n` : "") + "value  " + job.value.text;
  async function apply() {
    const a = await call(action, constants);
    if (a.problem) return problemReport(a);
    const [result = "nil"] = a.view.results || [];
    if (result === "nil" || result === "false") return {text: `Nothing was changed: ${inVain}.`, style: "error"};
    return {text: `Applied at index ${a.view.index}.`};
  }
  openChange({title, verb: label, note, shown, apply});
}

function confirmRemove(action) {
  const {state, job} = action;
  confirmCall(action, {
    title: `Cancel job ${job.id}?`,
    note: state === "reserved" && !job.retries ? "A worker may already be running it." : "",
    constants: [`"${state}"`, job.place, job.id],
    inVain: `job ${job.id} is no longer where it was shown`,
  });
}

function confirmRevive(action) {
  const {id} = action.job;
  confirmCall(action, {title: `Revive job ${id}?`, constants: [id], inVain: `job ${id} is no longer dead, another job has its key, or the queue is full`});
}

function confirmForget(action) {
  const {id} = action.job;
  confirmCall(action, {title: `Forget job ${id}?`, constants: [id], inVain: `job ${id} is no longer dead`});
}

function confirmPause(action) {
  const note = "Workers finish the jobs that they have, and get no more. Jobs can still be added.";
  confirmCall(action, {title: `Pause ${action.object}?`, note, inVain: "the queue was already paused"});
}

function confirmResume(action) {
  confirmCall(action, {title: `Resume ${action.object}?`, inVain: "the queue was not paused"});
}

function confirmPurge(action) {
  const {object, state, total} = action;
  openChange({
    title: `Purge ${count(total, state + " job")} of ${object}?`,
    note: `This removes the jobs that are ${state} when you confirm, up to that number, for good.`,
    verb: action.label,
    stoppable: true,
    apply: progress => inBatches(action, progress, {
      verb: "Purged",
      constants: limit => [`"${state}"`, limit],
      isLast: ([, left]) => left === "0",
    }),
  });
}

function confirmReviveAll(action) {
  const {object, total} = action;
  openChange({
    title: `Revive ${count(total, "dead job")} of ${object}?`,
    note: "A job stays dead if another one has its key, or if the queue is full.",
    verb: action.label,
    stoppable: true,
    apply: progress => inBatches(action, progress, {
      verb: "Revived",
      constants: (limit, [, , lastID = "nil"]) => [limit, lastID],
      isLast: ([, , lastID = "nil"]) => lastID === "nil",
    }),
  });
}

function confirmRetryNow(action) {
  openChange({
    title: `Retry the failed jobs of ${action.object} now?`,
    note: "This ends the backoff of every job that waits for a retry. One that fails again uses up a try.",
    verb: action.label,
    stoppable: true,
    apply: progress => inBatches({...action, total: action.waiting}, progress, {
      verb: "Ended the backoff of",
      constants: (limit, [, cursor = "nil"]) => [limit, cursor],
      isLast: ([, cursor = "nil"]) => cursor === "nil",
      describeRest: () => "",
    }),
  });
}

// inBatches repeats a call that returns how many jobs it has handled, and how many are left. It never handles more
// than the dialog showed, so it ends even while jobs keep arriving. constants gets the results of the previous call.
async function inBatches(action, progress, {verb, constants, isLast, describeRest = ([, left]) => ` ${count(Number(left), "job is", "jobs are")} ${action.state}.`}) {
  let handled = 0;
  let results = [];
  const summary = () => `${verb} ${count(handled, "job")}.`;
  for (let rest = action.total; rest > 0; rest -= batchMax) {
    const a = await call(action, constants(Math.min(rest, batchMax), results));
    if (a.problem) {
      const report = problemReport(a);
      return handled ? {...report, text: summary() + " The next call ended with:\n" + report.text} : report;
    }
    results = a.view.results || [];
    handled += Number(results[0]);
    if (isLast(results) || !progress(summary() + " Continuing ...")) break;
  }
  const left = describeRest(results);
  return handled ? {text: summary() + left} : {text: "Nothing was changed." + left, style: "error"};
}
