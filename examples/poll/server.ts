// A web server for a poll: node server.js HOST:PORT. Each browser keeps a mirror of the votes.
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer, get, type IncomingMessage, type ServerResponse } from "node:http";
import { Cluster, Poll } from "./syncsh.js";

const nodes = (process.env["SYNCSH_CONNECT"] ?? "127.0.0.1:7400").split(",");
const poll = new Poll(new Cluster());
const client = readFileSync(new URL("syncsh.js", import.meta.url));

const page = `<!doctype html><title>Tea or coffee?</title>
<button>tea</button> <button>coffee</button> <output></output> <pre></pre>
<script type="module">
  import { Cluster } from "/syncsh.js";
  // The id makes it safe to send a vote again, which a browser also does by itself if a connection breaks.
  async function vote(choice) {
    const id = crypto.getRandomValues(new Uint32Array(4)).join("-");
    const deadline = Date.now() + 600_000;
    while (Date.now() < deadline) {
      const response = await fetch("/" + choice + "?id=" + id, { method: "POST" }).catch(() => null);
      if (response?.ok) return "Your vote has counted.";
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
    return "Your vote may not have counted.";
  }
  onclick = async (e) => {
    if (!e.target.matches("button")) return;
    const output = document.querySelector("output");
    output.value = "Voting ...";
    output.value = await vote(e.target.textContent);
  };
  const open = () => new Cluster("/syncsh").mirror("poll", "votes").catch(() => {
    document.querySelector("pre").textContent = "(offline)";
    return new Promise((resolve) => setTimeout(resolve, 1000)).then(open);
  });
  const votes = await open();
  function render() {
    const { value, error } = votes.getSnapshot();
    document.querySelector("pre").textContent = JSON.stringify(value) + (error ? " (offline)" : "");
  }
  votes.subscribe(render);
  render();
</script>`;

/** Passes a request on to a node. When that fails or ends, the browser's client retries and gets the next node. */
function proxy(request: IncomingMessage, response: ServerResponse) {
  const node = nodes[0]!, { prefer = "", "last-event-id": last = "" } = request.headers;
  const leave = () => {
    if (nodes[0] === node) nodes.push(nodes.shift()!);
    response.destroy();
  };
  const upstream = get(`http://${node}${request.url!.slice("/syncsh".length)}`, { headers: { prefer, "last-event-id": last } }, (stream) => {
    stream.on("close", leave).pipe(response.writeHead(stream.statusCode!, stream.headers));
  });
  upstream.on("error", leave);
  response.on("close", () => upstream.destroy());
}

const server = createServer((request, response) => {
  const [path = "", query] = request.url!.split("?");
  if (request.method === "POST") {
    const id = new URLSearchParams(query).get("id") || randomUUID();
    poll.vote(path.slice(1), id).then(
      (count) => response.end(`${count}\n`),
      (error) => response.writeHead(503).end(`${error.message}\n`),
    );
  } else if (path === "/syncsh/v1/mirror/poll/%22votes%22") { // visitors may read nothing else
    proxy(request, response);
  } else if (path === "/syncsh.js") {
    response.writeHead(200, { "Content-Type": "text/javascript" }).end(client);
  } else {
    response.writeHead(200, { "Content-Type": "text/html" }).end(page);
  }
});

const [host, port] = process.argv[2]!.split(":");
server.listen(Number(port), host, () => console.log(`http://${host}:${port}`));
