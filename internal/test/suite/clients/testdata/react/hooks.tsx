// Checks the hooks of syncsh/react in a browser, and sets window.result to "ok" or to the error.
import { StrictMode } from "react";
import { hydrateRoot } from "react-dom/client";
import { renderToString } from "react-dom/server";
import { Cluster, Counter, Kv } from "syncsh";
import { useLive, useMirror } from "syncsh/react";

const cluster = new Cluster(location.origin, 60_000), kv = new Kv(cluster);

const requests: string[] = [], realFetch = fetch;
window.fetch = (url, init) => (requests.push(`${url} ${init?.body}`), realFetch(url, init));

/** Everything that the hooks take is created anew in each rendering. */
function Values({ name, renders }: { name: string; renders: number }) {
  const view = cluster.actingAs("ann");
  const untyped = useLive<string>(view, "kv", "get", name, { fallback: [name] });
  const typed = useLive(new Kv(view), "get", name);
  const { value: count = -1 }: { value: number | undefined } = useLive(new Counter(cluster), "get");
  const mirrored = useMirror<string>(view, "kv", "data", name), ofInstance = useMirror<string>(new Kv(view), "data", name);
  const missing = useLive(cluster, "kv", "absent");
  return <p>{`${renders}: ${untyped.value} ${typed.value} ${count} ${mirrored.value} ${ofInstance.value} ${missing.error?.code}`}</p>;
}

export function Mistakes() {
  // @ts-expect-error: set is no query
  useLive(kv, "set", "a", 1);
  // @ts-expect-error: the key is missing
  useLive(kv, "get");
  // @ts-expect-error: the count is a number
  return useLive(kv, "len").value satisfies string | undefined;
}

async function run() {
  const page = (name: string, renders: number) => <StrictMode><Values name={name} renders={renders} /></StrictMode>;
  const element = document.body.appendChild(document.createElement("div"));
  const shows = async (text: string) => {
    while (element.textContent !== text) await new Promise((resolve) => setTimeout(resolve, 10));
  };
  element.innerHTML = renderToString(page("a", 1));
  await shows("1: undefined undefined -1 undefined undefined undefined");
  if (requests.length > 0) throw new Error(`rendering on a server has requested ${requests}`);

  await Promise.all([kv.set("a", "red"), kv.set("b", "blue")]);
  const root = hydrateRoot(element, page("a", 1), { onRecoverableError: (error) => Object.assign(window, { result: `${error}` }) });
  await shows("1: red red 0 red red not_found");
  await kv.set("a", "pink");
  await shows("1: pink pink 0 pink pink not_found");

  let subscriptions = 0;
  const { store } = Cluster.prototype;
  Cluster.prototype.store = function (this: Cluster, ...args: Parameters<typeof store>) {
    subscriptions++;
    return store.apply(this, args);
  } as typeof store;
  root.render(page("a", 2));
  await shows("2: pink pink 0 pink pink not_found");
  if (subscriptions > 0) throw new Error("equal arguments have subscribed anew");
  root.render(page("b", 3));
  await shows("3: blue blue 0 blue blue not_found");
  root.unmount();
}

run().then(() => "ok", String).then((result) => "result" in window || Object.assign(window, { result }));
