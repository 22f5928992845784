// The cluster's health: charts, alarms, nodes, the largest objects and the methods.

import {buildChart} from "./chart.js";
import {setText} from "./draw.js";
import {byteSize, callName, clusterName, duration, number, short} from "./format.js";
import {$} from "./shared.js";
import {cluster, exposureText, noneNote, withheldNote} from "./status.js";
import {showTable} from "./table.js";

export const clusterView = {section: "cluster", request: () => ["trend"], show: showCharts};

function showCharts(samples) {
  const line = (name, pick) => ({name, points: samples.map(s => [s.at, pick(s)])});
  const nodes = [...new Set(samples.flatMap(s => Object.keys(s.memory || {})))].sort();
  const quota = samples.some(s => s.quota) ? [{...line("quota", s => s.quota), isLimit: true}] : [];
  const ofCalls = [
    {title: "Calls per second", lines: [line("", s => s.calls)]},
    {title: "Failures per second", lines: [line("", s => s.failed)]},
    {title: "p99 in ms", mayIdle: true, lines: [line("", s => s.p99)]},
  ];
  const ofMemory = [
    {title: "Process memory", inBytes: true, lines: nodes.map(name => line(name, s => s.memory?.[name]))},
    {title: quota.length ? "State" : "State, without a quota", inBytes: true, lines: [line("", s => s.state), ...quota]},
  ];
  const to = samples.at(-1)?.at ?? Date.now();
  const from = Math.min(samples[0]?.at ?? to, to - 60_000);
  $("charts").replaceChildren(...[...cluster.withheld ? [] : ofCalls, ...ofMemory].map(chart => buildChart(chart, from, to)));
}

// describeBackups states facts. The alarms say what is wrong, so a node that has just started is not blamed.
function describeBackups({location, age_seconds: age, log}) {
  const last = location ? `Last backup: ${duration(age)} ago, ${location}` : "Last backup: none yet.";
  if (!log) return [last, "The log is not uploaded, so a restore loses the calls since that backup."];
  if (!log.uploads) return [last, "The exposure is known once a node has begun to upload the log."];
  const gaps = (log.gaps || []).map(([before, end]) => `The log lacks the indexes from ${number(before + 1)} to ${number(end)}.`);
  return [last, `Restorable up to index ${number(log.index)}, with an exposure of ${exposureText(log)}.`, ...gaps];
}

export function showCluster() {
  const alarms = cluster.alarms || [];
  $("alarms-heading").classList.toggle("error", alarms.length > 0);
  showTable("alarms", ["node", "alarm", "details"], alarms.map(a => [a.node, {text: a.name, style: "error"}, {text: a.text, style: "wrap"}]));
  setText("alarms-note", alarms.length ? "" : noneNote());

  setText("backups", cluster.backup ? describeBackups(cluster.backup).join("\n") : noneNote());

  setText("cluster-id", "Nodes" + (cluster.cluster ? " of " + clusterName(cluster.cluster) : ""));
  showTable("nodes", ["node", "role", "address", "term", "applied", "lag", "calls/s", "trouble"], (cluster.nodes || []).map(n => n.alive
    ? [n.name, n.role, n.addr, String(n.term), number(n.applied), number(n.lag), n.counts ? short(n.calls_per_second) : "", {text: n.trouble || "", style: "error"}]
    : [n.name, {text: "unreachable", style: "error"}, n.addr, {text: "", span: 5}]));

  const largest = cluster.state?.objects || [];
  const whole = cluster.state?.quota || cluster.state?.bytes;
  const share = bytes => bytes < whole / 1000 ? "under 0.1 %" : short(100 * bytes / whole) + " %";
  showTable("largest", ["object", "size", cluster.state?.quota ? "of the quota" : "of the state"], largest.map(o =>
    [{text: o.name, style: "table", opens: {view: "records", object: o.name}}, byteSize(o.bytes), share(o.bytes)]));
  setText("largest-note", largest.length ? "" : noneNote());

  const calls = cluster.calls || []; // the busiest first
  showTable("calls", ["method", "calls/s", "failed/s", "p50 ms", "p99 ms", "calls in all"], calls.map(c => [
    {text: callName(c), style: c.calls_per_second ? "" : "dim"},
    c.calls_per_second ? short(c.calls_per_second) : "",
    {text: c.failed_per_second ? short(c.failed_per_second) : "", style: "error"},
    short(c.p50_ms), short(c.p99_ms), number(c.calls),
  ]));
  setText("calls-note", withheldNote() || (calls.length ? "" : noneNote()));
}
