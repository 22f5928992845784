// The console of a running cluster. Requests and responses are defined in console.go.

// ---- What is shown.
let view = "records"; // a key of views
let object = ""; // the selected object; empty for a new script, or if there are none
let path = []; // the keys from the object to the table that is shown, as {key, label}
let position = {}; // the page of that table: key, backward and seek of a recordsQuery
let timerPages = []; // where each page of pending timers starts, from the second to the current one
let objectsSkipped = 0;
let cluster = null; // the latest status

// ---- Drawing.
const number = n => n.toLocaleString("en");
const entries = n => number(n) + (n === 1 ? " entry" : " entries");
const short = n => n === null ? "" : n >= 100 ? n.toFixed(0) : n.toPrecision(2);
function setText(id, text) {
  if ($(id).textContent !== text) $(id).textContent = text;
}
function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) || [1, "s"];
  return Math.floor(seconds / size) + " " + unit;
}
function relative(ms) {
  const seconds = (ms - Date.now()) / 1000;
  return seconds < 0 ? duration(-seconds) + " ago" : "in " + duration(seconds);
}
const localTime = ms => new Date(ms).toLocaleString("sv"); // this locale writes 2030-12-31 23:59:59

// patch gives parent one child per item. A child is rebuilt only if its item has changed, so
// that polling disturbs neither the focus, the selection nor a click.
function patch(parent, items, build) {
  items.forEach((item, i) => {
    const old = parent.children[i], json = JSON.stringify(item);
    if (old?.json === json) return;
    const child = Object.assign(build(item, old), {json});
    if (old) old.replaceWith(child); else parent.append(child);
  });
  while (parent.children.length > items.length) parent.lastChild.remove();
}

// showTable fills a table. A cell is a string or {text, style, span, opens, place}. opens is
// the path that a click opens. The cell flashes when the text of the same place changes.
function showTable(id, headings, rows) {
  const table = $(id), head = table.createTHead(), body = table.tBodies[0] || table.createTBody();
  table.hidden = !rows.length;
  patch(head.rows[0] || head.insertRow(), headings, text => make("th", {scope: "col"}, text));
  while (body.rows.length > rows.length) body.lastChild.remove();
  rows.forEach((cells, i) => patch(body.rows[i] || body.insertRow(), cells, (cell, old) => {
    if (typeof cell === "string") return make("td", {}, cell);
    const content = cell.opens ? make("button", {onclick: () => openPath(cell.opens)}, cell.text) : cell.text;
    const td = make("td", {class: cell.style, colspan: cell.span}, content);
    td.place = cell.place;
    if (cell.place && old?.place === cell.place && old.textContent !== cell.text) td.classList.add("changed");
    return td;
  }));
}

// ---- Polling.
// poller returns a function that starts polling anew, and discards the responses that are
// still in flight. request returns the arguments of ask, or nothing to stop. A slow request is
// repeated less often. So is a failed one, which would crowd out the cluster's recent errors.
function poller(request, show) {
  let turn = 0, timer;
  return async function poll() {
    const mine = ++turn, began = performance.now(), args = request();
    clearTimeout(timer);
    if (!args || over) return;
    if (document.hidden) {
      timer = setTimeout(poll, 1000);
      return;
    }
    const a = await act(...args);
    if (!a || mine !== turn) return;
    show(a);
    if (!a.denied) timer = setTimeout(poll, a.problem ? 4000 : Math.max(1000, 3 * (performance.now() - began)));
  };
}

// pollStatus also fetches the prompt's output, and so runs more often during an input.
async function pollStatus(op) {
  const a = await act(op);
  if (!a) return;
  world = a.world;
  cluster = a.status;
  for (const l of a.lines || []) showLine(l);
  showStatus();
  setTimeout(pollStatus, running ? 80 : 300, "move");
}

// ---- Views. Those with a request poll it while they are shown.
const views = {
  records: {section: "records", ofObject: true, show: showRecords,
    request: () => object && ["records", {records: {object, path: path.map(k => k.key), ...position}}]},
  objectTimers: {section: "timers", ofObject: true, show: showTimers, request: () => object && ["timers", {name: object, after: timerPages.at(-1)}]},
  editor: {section: "editor", ofObject: true, show: showSource, request: () => object && ["source", {name: object}]},
  timers: {section: "timers", show: showTimers, request: () => ["timers", {after: timerPages.at(-1)}]},
  errors: {section: "errors"},
  cluster: {section: "cluster"},
};
const pollView = poller(() => views[view].request?.(), a => {
  const section = $(views[view].section);
  setText("problem", a.problem || "");
  section.hidden = Boolean(a.problem) && (view !== "editor" || !script); // an outage must not hide a draft
  if (!a.problem) views[view].show(a.view);
});

function openView(name) {
  view = name;
  timerPages = [];
  script = null;
  const {section, ofObject, request} = views[view];
  for (const s of document.querySelectorAll("main > section")) s.hidden = s.id !== section || Boolean(request); // until its response arrives
  for (const b of $("views").children) b.setAttribute("aria-pressed", b.dataset.view === (ofObject ? "records" : view));
  for (const b of $("parts").children) b.setAttribute("aria-pressed", b.dataset.view === view);
  $("place").hidden = !ofObject;
  $("parts").hidden = !object;
  setText("problem", "");
  setText("script", "");
  say("");
  showPath();
  markSelected();
  if (view === "editor" && !object) showSource({name: "", source: template});
  pollView();
}
for (const b of document.querySelectorAll("[data-view]")) b.onclick = () => openView(b.dataset.view);

// ---- The list of objects.
let listed = null; // the latest objectList
const pollObjects = poller(() => ["objects", {text: $("search").value, skip: objectsSkipped}], a => {
  if (a.problem) return patch($("objects"), [a.problem], text => make("p", {class: "note error"}, text));
  listed = a.view;
  const {objects, skip, matches, perPage} = listed, paged = matches > perPage;
  objectsSkipped = skip;
  patch($("objects"), objects, o => make("button", {title: o.name, onclick: () => openObject(o.name)}, o.name, o.prototype ? make("small", {}, o.prototype) : ""));
  setText("matches", paged ? `${number(skip + 1)}–${number(skip + objects.length)} of ${number(matches)}` : matches + (matches === 1 ? " object" : " objects"));
  $("objects-previous").hidden = $("objects-next").hidden = !paged;
  $("objects-previous").disabled = skip === 0;
  $("objects-next").disabled = skip + objects.length >= matches;
  if (!object && view === "records" && objects.length) openObject(objects[0].name);
  markSelected();
});
function markSelected() {
  for (const b of $("objects").querySelectorAll("button")) b.setAttribute("aria-pressed", b.title === object && Boolean(views[view].ofObject));
}
function listFrom(skip) {
  objectsSkipped = skip;
  $("objects").scrollTo(0, 0);
  return pollObjects();
}
function openObject(name) {
  const stays = views[view].ofObject && object; // on the same part of the next object
  object = name;
  openPath([], stays ? view : "records");
}
$("search").oninput = () => listFrom(0);
$("search").onkeydown = async e => {
  if (e.key !== "Enter") return;
  await listFrom(0);
  $("objects").querySelector("button")?.click();
};
$("objects-previous").onclick = () => listFrom(objectsSkipped - listed.perPage);
$("objects-next").onclick = () => listFrom(objectsSkipped + listed.perPage);

// ---- Records.
function openPath(keys, name = "records") {
  path = keys;
  position = {};
  $("seek").value = "";
  openView(name);
  input.placeholder = "?" + object;
}
function showPath() {
  const root = object || (view === "editor" ? "New script" : "No object");
  const labels = [root, ...view === "records" && object ? path.map(k => k.label) : []];
  $("path").replaceChildren(...labels.map((label, i) => make("button", {disabled: !object, onclick: () => openPath(path.slice(0, i))}, label)));
}
function valueCell(value, keys, span) {
  if (!value) return "";
  const table = value.kind === "table", text = table && value.clipped ? entries(value.size) + "  " + value.text : value.text;
  const opens = table || text.length > 20 ? keys : undefined; // a long text may not fit in its cell
  return {text: text.trimEnd(), style: value.kind, span, opens, place: [object, ...keys.map(k => k.key)].join()};
}
function showRecords(r) {
  const rows = r.rows || [], columns = r.columns || [];
  showTable("rows", ["key", ...columns.length ? columns.map(c => c.label) : ["value"]], rows.map(({key, label, cells, value}) => {
    const keys = [...path, {key, label}];
    const values = cells ? cells.map((c, i) => valueCell(c, [...keys, columns[i]])) : [valueCell(value, keys, columns.length || 1)];
    return [{text: label, style: "key", opens: keys}, ...values];
  }));
  $("value").hidden = !r.value;
  $("pager").hidden = Boolean(r.value);
  setText("value", r.value?.text || "");
  if (r.value) setText("rows-note", r.value.clipped ? "This is only the beginning of the value." : "");
  else setText("rows-note", rows.length ? "" : r.size ? "No entries from this key on." : "This table is empty.");
  setText("size", (rows.length < r.size ? rows.length + " of " : "") + entries(r.size) + " · live, index " + number(r.index));
  const lost = !rows.length && r.size > 0;
  pageButton("first", r.earlier || lost, {});
  pageButton("previous", r.earlier, {key: rows[0]?.key, backward: true});
  pageButton("next", r.later, {key: rows.at(-1)?.key});
  pageButton("last", r.later || lost, {backward: true});
}
function pageButton(id, enabled, to) {
  $(id).disabled = !enabled;
  $(id).onclick = () => {
    $("seek").value = "";
    turnTo(to);
  };
}
function turnTo(to) {
  position = to;
  $("rows").parentNode.scrollTop = 0;
  pollView();
}
$("seek").oninput = () => turnTo({seek: $("seek").value});

// ---- Timers.
function showTimers(l) {
  showTable("failed", ["id", "failed", "call", "error"], l.failed.map(t => [String(t.id), relative(t.at), {text: t.call, style: "wrap"}, {text: t.error, style: "wrap error"}]));
  const unlisted = l.failedUnlisted ? `The cluster has ${number(l.failedUnlisted)} more that are not listed. ` : "";
  setText("failed-note", l.failedProblem || unlisted + (l.failed.length ? "Use 'syncsh timers retry' or 'syncsh timers discard' to resolve them." : unlisted ? "" : "None."));
  showTable("pending", ["id", "due", "local time", "call"], l.pending.map(t => [String(t.id), relative(t.at), localTime(t.at), {text: t.call, style: "wrap"}]));
  setText("pending-note", l.pendingProblem || (l.pending.length ? "" : timerPages.length ? "No more." : "None."));
  $("timers-previous").disabled = !timerPages.length;
  $("timers-previous").onclick = () => {
    timerPages.pop();
    pollView();
  };
  $("timers-next").disabled = !l.next;
  $("timers-next").onclick = () => {
    if (timerPages.at(-1) !== l.next) timerPages.push(l.next);
    pollView();
  };
}

// ---- Health, errors and calls.
const callName = c => c.method ? c.object + ":" + c.method : (c.object || "others") + " (read)";
function showStatus() {
  const errors = cluster.errors || [], calls = cluster.calls || [];
  const withheld = cluster.withheld && "This requires permission to read all objects (" + cluster.withheld + ").";
  const none = cluster.nodes?.some(n => n.alive) ? "None." : "Unknown, because no node is responding.";
  setText("health", cluster.health);
  $("health").className = cluster.healthy ? "" : "error";
  const recent = errors.filter(e => e.seconds_ago < 60).length, tab = $("views").querySelector("[data-view=errors]");
  tab.classList.toggle("error", recent > 0);
  tab.title = recent ? "Calls have failed in the last minute" : "";
  showTable("failures", ["when", "call", "for", "node", "error"], errors.map(e =>
    [duration(e.seconds_ago) + " ago", callName(e), {text: e.as || "", style: "wrap"}, e.node, {text: e.code + (e.message ? ": " + e.message : ""), style: "wrap error"}]));
  const retried = cluster.retried && "Attempts that clients retry, as after no_leader, are left out: " + cluster.retried + ". 'syncsh top' lists them.";
  setText("failures-note", withheld || retried || (errors.length ? "" : none));
  setText("cluster-id", "Nodes" + (cluster.cluster ? " of cluster " + cluster.cluster.slice(0, 8) : ""));
  showTable("nodes", ["node", "role", "address", "term", "applied", "lag", "calls/s", "trouble"], (cluster.nodes || []).map(n => n.alive
    ? [n.name, n.role, n.addr, String(n.term), number(n.applied), number(n.lag), n.counts ? n.calls_per_second.toFixed(0) : "", {text: n.trouble || "", style: "error"}]
    : [n.name, {text: "unreachable", style: "error"}, n.addr, {text: "", span: 5}]));
  showTable("calls", ["method", "calls/s", "failed/s", "p50 ms", "p99 ms"], calls.map(c =>
    [callName(c), c.calls_per_second.toFixed(0), {text: c.failed_per_second ? short(c.failed_per_second) : "", style: "error"}, short(c.p50_ms), short(c.p99_ms)]));
  setText("calls-note", withheld || (calls.length ? "" : none));
}

// ---- Source and deploy.
let script = null; // the script in the editor as it is deployed: {name, source}. A new one has no name
const drafts = new Map(); // edited sources by script name
let deploying = false; // a review or a deploy is in flight
function showSource(s) {
  script = {name: s.name, source: s.source.replaceAll("\r\n", "\n")}; // as a textarea stores it
  $("editor").hidden = false;
  setText("script", s.name);
  const text = drafts.get(s.name) ?? script.source;
  if ($("source").value !== text) {
    $("source").value = text;
    paint();
  }
  $("discard").hidden = !drafts.has(s.name);
  $("deploy").disabled = deploying || s.name !== "" && !drafts.has(s.name);
}
$("source").oninput = () => {
  const text = $("source").value;
  if (text === script.source) drafts.delete(script.name); else drafts.set(script.name, text);
  paint();
  showSource(script);
};
$("discard").onclick = () => {
  drafts.delete(script.name);
  say("");
  showSource(script);
};
$("new").onclick = () => {
  object = "";
  openView("editor");
};
addEventListener("beforeunload", e => { if (drafts.size && !over) e.preventDefault(); });

// deployStep sends a review or a deploy, and returns its result. It reports a failure in the
// editor or, if the user has left that, at the prompt.
async function deployStep(op, more, waiting) {
  const name = script?.name;
  deploying = $("deploy").disabled = true;
  say(waiting);
  const a = await act(op, more);
  deploying = false;
  say("");
  if (script) showSource(script);
  if (a?.problem && script && script.name === name) say(a.problem, true);
  else if (a?.problem) print("error", more.name + ": " + a.problem);
  return a?.view;
}
const diffStyles = {"+": "added", "-": "removed", "@": "hunk"};
$("deploy").onclick = async () => {
  const draft = script.name, text = $("source").value, name = draft || newScriptName(text);
  const review = await deployStep("review", {name, text}, "Trying the script on the leader ...");
  if (!review) return;
  setText("question", "Deploy " + name + "?");
  $("report").replaceChildren(...review.report.map(l => make("pre", {class: l.startsWith("risk") ? "error" : ""}, l)));
  $("diff").replaceChildren();
  for (const l of review.diff.length ? review.diff : ["The source is already deployed."]) $("diff").append(make("pre", {class: diffStyles[l[0]]}, l));
  $("confirm").onclick = async () => {
    $("review").close();
    const report = await deployStep("deploy", {name, text, base: review.base}, "Deploying ...");
    if (!report) return;
    if (drafts.get(draft) === text) drafts.delete(draft);
    const outcome = ["Deployed " + name + ".", ...report].join("\n");
    if (script?.name !== draft) return print("out", outcome);
    showSource({name: draft, source: text});
    if (draft) pollView(); // discards a response from before the deploy
    else if (firstObject(text)) openObject(firstObject(text));
    if (draft) say(outcome); else print("out", outcome);
  };
  $("review").showModal();
};
$("cancel").onclick = () => $("review").close();

// ---- Begin.
openView("records");
pollStatus("new").then(() => {
  if (over) return;
  $("over").hidden = true;
  pollObjects();
});
