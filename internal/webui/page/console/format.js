// Numbers, sizes and times as text.

export const number = n => n.toLocaleString("en");
export const count = (n, one, many = one + "s") => number(n) + " " + (n === 1 ? one : many);
export const entries = n => count(n, "entry", "entries");
export const short = n => n === null ? "" : n >= 10 || n === 0 ? number(Math.round(n)) : String(Number(n.toPrecision(2)));
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (/[.?!]$/.test(text) ? "" : ".");
export const localTime = ms => new Date(ms).toLocaleString("sv"); // this locale writes 2030-12-31 23:59:59
export const clusterName = id => "cluster " + id.slice(0, 8);
export const callName = c => c.method ? c.object + ":" + c.method : (c.object || "others") + " (read)";

export function byteSize(bytes) {
  const [size, unit] = [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"]].find(([size]) => bytes >= size) || [1, "B"];
  return short(bytes / size) + " " + unit;
}

export function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= 2 * size) || [1, "s"];
  return Math.floor(seconds / size) + " " + unit;
}

export function relative(ms) {
  const seconds = (ms - Date.now()) / 1000;
  if (Math.abs(seconds) < 1) return "now";
  return seconds < 0 ? duration(-seconds) + " ago" : "in " + duration(seconds);
}

export const ttlText = ms => ms > Date.now() ? duration((ms - Date.now()) / 1000) : "expired";
export const expiryText = ms => ms > Date.now() ? "expires " + relative(ms) : "expired";
