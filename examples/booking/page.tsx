// The booking page: three live queries on one connection. nginx tells the cluster who the visitor is.
import { type ReactNode, StrictMode, useEffect, useState } from "react";
import { createRoot } from "react-dom/client";
import { Cluster } from "syncsh";
import { type Followed, useLive } from "syncsh/react";
import { Booking } from "./objects.js";

const cluster = new Cluster("/syncsh");

function Site() {
  const [visitor, setVisitor] = useState<string>(); // "" for nobody
  const load = () => fetch("/me").then((r) => r.text()).then(setVisitor);
  const logOut = () => fetch("/logout", { method: "POST" }).then(load);
  useEffect(() => void load(), []);
  if (visitor === undefined) return null;
  if (visitor === "") return <Login onLogin={load} />;
  return (
    <>
      <p><span id="visitor">{visitor}</span><button id="logout" onClick={logOut}>log out</button></p>
      {/* A subscription stays with its visitor, so the next one gets new components. */}
      <Seats key={visitor} visitor={visitor} onLogin={load} />
    </>
  );
}

function Login({ onLogin }: { onLogin: () => void }) {
  const [problem, setProblem] = useState("");
  async function logIn(form: FormData) {
    const response = await fetch("/login", { method: "POST", body: JSON.stringify(Object.fromEntries(form)) });
    if (response.ok) onLogin();
    else setProblem("Wrong password.");
  }
  return (
    <form id="login" action={logIn}>
      <input name="name" placeholder="name" required /> <input name="password" placeholder="password" type="password" required />
      <button>log in</button> {problem}
    </form>
  );
}

function Seats({ visitor, onLogin }: { visitor: string; onLogin: () => void }) {
  // All tabs share the cookie. This one acts only for the visitor whom it shows, whoever has logged in since.
  const booking = new Booking(cluster.actingAs(`visitor:${visitor}`));
  const shows = useLive(booking, "shows"), mine = useLive(booking, "mine"), top = useLive(booking, "top");
  const [problem, setProblem] = useState("");
  const button = (label: string, call: () => Promise<unknown>) => (
    <button onClick={() => call().then(() => setProblem(""), (error: Error) => setProblem(error.message))}>{label}</button>
  );
  // The session has expired, or has ended in another tab.
  const loggedOut = mine.error?.code === "login" || mine.error?.code === "denied";
  return (
    <>
      {loggedOut && <Login onLogin={onLogin} />}
      <p id="problem" role="alert">{problem}</p>
      <main>
        <List id="shows" title="Shows" rows={shows} row={(s) => <>{`${s.name}, ${s.left} left`}{button("book", () => booking.book(s.name))}</>} />
        <List id="mine" title="My bookings" rows={mine} row={(t) => <>{t.show}{button("cancel", () => booking.cancel(t.id))}</>} />
        <List id="top" title="Top ten" rows={top} row={(s) => `${s.name}: ${s.sold}`} />
      </main>
    </>
  );
}

/** Shows a live query's result. During an outage it keeps its rows, greyed out. */
function List<Row>({ id, title, rows, row }: { id: string; title: string; rows: Followed<Row[]>; row: (row: Row) => ReactNode }) {
  return (
    <section>
      <h2>{title}</h2>
      <ul id={id} className={rows.error && "stale"}>{rows.value?.map((value, i) => <li key={i}>{row(value)}</li>)}</ul>
    </section>
  );
}

createRoot(document.getElementById("root")!).render(<StrictMode><Site /></StrictMode>);
