// Line charts over time, in SVG.

import {byteSize, localTime, short} from "./format.js";
import {make} from "./shared.js";

const plot = {width: 340, height: 132, left: 54, right: 334, top: 8, bottom: 112};
const gapMs = 10_000; // without a sample for this long, the line is interrupted
const lineColours = 6; // the classes line0 to line5

// buildChart draws {title, lines, inBytes, mayIdle}. A line is {name, points, isLimit}, and a point
// [ms, value]. A value is missing during an outage or, with mayIdle, also while there are no calls.
export function buildChart({title, lines, inBytes, mayIdle}, from, to) {
  const format = inBytes ? byteSize : short;
  const highest = Math.max(0, ...lines.flatMap(line => line.points.map(([, value]) => value ?? 0)));
  const top = axisTop(highest, inBytes);
  const x = ms => plot.left + (plot.right - plot.left) * (ms - from) / (to - from);
  const y = value => plot.bottom - (plot.bottom - plot.top) * value / top;
  const styleOf = (line, i) => line.isLimit ? "limit" : "line" + i % lineColours;
  const latest = ({name, points}) => {
    const value = points.at(-1)?.[1] ?? null;
    return (name ? name + " " : "") + (value === null ? "–" : format(value));
  };

  const grid = [0, top / 2, top].flatMap(value => [
    make("line", {x1: plot.left, x2: plot.right, y1: y(value), y2: y(value)}),
    make("text", {x: plot.left - 6, y: y(value) + 4, "text-anchor": "end"}, value ? format(value) : "0"),
  ]);
  const times = [[from, "start"], [(from + to) / 2, "middle"], [to, "end"]].map(([ms, anchor]) =>
    make("text", {x: x(ms), y: plot.height - 4, "text-anchor": anchor}, localTime(ms).slice(11)));
  const paths = lines.map((line, i) => make("path", {class: styleOf(line, i), "data-name": line.name, d: pathOf(line.points, x, y)}));
  const outages = make("path", {class: "outage", d: mayIdle ? "" : lines.filter(line => !line.isLimit).map(line => outagesOf(line.points, x)).join("")});
  const label = `${title}: now ${lines.map(latest).join(", ")}; at most ${format(highest)}`;
  return make("figure", {},
    make("figcaption", {}, make("b", {}, title), ...lines.map((line, i) => make("span", {class: styleOf(line, i)}, latest(line)))),
    make("svg", {viewBox: `0 0 ${plot.width} ${plot.height}`, role: "img", "aria-label": label}, outages, ...grid, ...times, ...paths));
}

// axisTop returns a round value that is at least the highest one, and whose half is round too.
function axisTop(highest, inBytes) {
  if (inBytes) return 2 ** Math.ceil(Math.log2(Math.max(highest, 1024)));
  const power = 10 ** Math.floor(Math.log10(highest || 1));
  return power * [1, 2, 4, 6, 10].find(factor => power * factor >= highest);
}

// pathOf starts a new part after each gap. A part begins with a dot, so that a single point is visible.
export function pathOf(points, x, y) {
  let path = "";
  let previous = -Infinity;
  for (const [ms, value = null] of points) {
    if (value === null) {
      previous = -Infinity;
      continue;
    }
    const at = x(ms).toFixed(1) + " " + y(value).toFixed(1);
    path += ms - previous > gapMs ? `M${at}h0` : "L" + at;
    previous = ms;
  }
  return path;
}

// outagesOf returns a band for each missing value after a line has begun. Another line may hide the gap itself.
function outagesOf(points, x) {
  const begins = points.findIndex(([, value]) => value !== undefined);
  const band = (from, to) => `M${x(from).toFixed(1)} ${plot.top}H${x(to).toFixed(1)}V${plot.bottom}H${x(from).toFixed(1)}z`;
  return points.map(([ms, value], i) => begins >= 0 && i > begins && value === undefined ? band(points[i - 1][0], ms) : "").join("");
}
