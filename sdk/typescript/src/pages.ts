// Whole containers, read in pages.
import { type _Value, SyncshError } from "./values.js";

const _PAGE = 1000; // entries per query, unless they are too large for one

/** Of a dict, of a set, and a list's values. */
export type _Entries = "keys" | "values" | "items" | "members" | "positions";

/** Runs a query method of the container. */
export type _PageQuery = (method: string, args: _Value[]) => Promise<_Value>;

/** Returns all entries from a cursor on. Each page is a query of its own, so calls may run between two. */
export function allPages(query: _PageQuery, what: _Entries, cursor: _Value): Promise<_Value> {
  const method = { values: "items", positions: "values" }[what as string] ?? what;
  if (what === "positions" && cursor === 0) cursor = 1; // it has no value, so the first page would look like the last
  return (async () => {
    const all: _Value[] = [];
    for (let limit = _PAGE; ;) {
      let page: _Value[];
      try {
        page = Array.from(await query(method, [limit, cursor]));
      } catch (e) {
        if (limit === 1 || !(e instanceof SyncshError) || !["budget", "script"].includes(e.code)) throw e;
        limit >>= 1;
        continue;
      }
      all.push(...(what === "values" ? page.map(([, value]) => value) : page));
      if (page.length < limit) return all;
      if (what === "positions") cursor = (cursor ?? 1) + limit;
      else cursor = method === "items" ? page.at(-1)[0] : page.at(-1);
    }
  })();
}
