// The booking page: three live queries on one connection. nginx tells the cluster who the visitor is.
import { Booking, Cluster } from "./syncsh.js";

const cluster = new Cluster("/syncsh");
const booking = new Booking(cluster);

/** Keeps a list equal to a live query's result. During an outage it keeps its rows, greyed out. */
function show<Row>(id: string, store: ReturnType<typeof cluster.store<Row[]>>, render: (row: Row) => (string | Node)[]): void {
  const list = document.getElementById(id)!;
  store.subscribe(() => {
    const { value, error } = store.getSnapshot();
    list.className = error ? "stale" : "";
    list.replaceChildren(...value.map((row) => {
      const item = document.createElement("li");
      item.append(...render(row));
      return item;
    }));
  });
}

function button(label: string, call: () => Promise<unknown>): HTMLButtonElement {
  const element = document.createElement("button"), problem = document.getElementById("problem")!;
  element.textContent = label;
  element.onclick = () => {
    problem.textContent = "";
    call().catch((error: Error) => (problem.textContent = error.message));
  };
  return element;
}

show("shows", cluster.store([], () => booking.live.shows()), (s) => [`${s.name}, ${s.left} left`, button("book", () => booking.book(s.name))]);
show("mine", cluster.store([], () => booking.live.mine()), (t) => [t.show, button("cancel", () => booking.cancel(t.id))]);
show("top", cluster.store([], () => booking.live.top()), (s) => [`${s.name}: ${s.sold}`]);
