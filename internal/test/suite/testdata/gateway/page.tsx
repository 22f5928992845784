// A page that logs in with a provider's own flow, and records what a test needs to know in `seen`. The test
// calls auth.signinCallback(), so that the login happens while the components are mounted.
import { UserManager } from "oidc-client-ts";
import { useEffect } from "react";
import { createRoot } from "react-dom/client";
import { Cluster } from "syncsh";
import { useLive } from "syncsh/react";
import { Notes } from "./objects.js";

declare const ISSUER: string, TARGETS: Record<string, string>;

const auth = new UserManager({
  authority: ISSUER,
  client_id: "page",
  redirect_uri: `${location.origin}/callback`,
  scope: "openid notes",
  automaticSilentRenew: false,
});
const seen = { tokens: 0, key: "", streams: 0, errors: [] as string[], publicErrors: [] as string[] };

let refreshing: Promise<unknown> | undefined;
async function token() {
  const user = await auth.getUser();
  if (user && user.expires_in! < 8) await (refreshing ??= auth.signinSilent().finally(() => (refreshing = undefined)));
  return (await auth.getUser())?.access_token;
}
auth.events.addUserLoaded((user) => {
  seen.tokens++;
  seen.key = JSON.parse(atob(user.access_token.split(".")[0]!)).kid;
});

const realFetch = fetch;
window.fetch = (url, init) => {
  if (String(url).includes("/v1/stream?")) seen.streams++;
  return realFetch(url, init);
};

const notes = new Notes(new Cluster(TARGETS[location.origin], { token, timeout: 30_000 }));
Object.assign(window, { auth, notes, seen });

function MyNotes() {
  const { value, error } = useLive(notes, "mine", { maxStaleness: 30_000 });
  useEffect(() => void (error && seen.errors.push(error.code)), [error]);
  return <ul id="mine" className={error && "stale"}>{value?.map((text, i) => <li key={i}>{text}</li>)}</ul>;
}

function Greeting() {
  const { value, error } = useLive(notes, "greeting", { maxStaleness: 30_000 });
  useEffect(() => void (error && seen.publicErrors.push(error.code)), [error]);
  return <h1 id="greeting">{value}</h1>;
}

createRoot(document.getElementById("root")!).render(<><Greeting /><MyNotes /></>);
