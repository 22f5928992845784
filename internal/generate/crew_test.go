package generate

import "testing"

// A consumer's requests for jobs at least double with each round trip, so a burst fills 100 slots
// within seven. The programs stand in for the queue, and respond only once a round is complete.
func TestBurstFillsAllSlots(t *testing.T) {
	dir := writeRuntimes(t)
	const ts = `const { consumeQueue } = await import("./syncsh.js");
const pause = () => new Promise((resolve) => setTimeout(resolve, 5));
let requests = 0, begun = 0;
async function _call() {
  const id = ++requests;
  while (requests < Math.min(2 ** id.toString(2).length - 1, 100)) await pause();
  return [{ value: 1, id, tries: 1, receipt: id }, false];
}
void consumeQueue({ _call }, "o", () => new Promise(() => begun++), { concurrency: 100, seconds: 3600 });
while (begun < 100) await pause();
console.log(requests);
process.exit();`
	const py = `import asyncio, itertools, threading, time
from syncsh import Consumer
ids, requests, begun = itertools.count(1), [], []
class Queue:
    timeout = 60
    def _run(self, *_):
        requests.append(id := next(ids))
        while len(requests) < min(2 ** id.bit_length() - 1, 100): time.sleep(0.005)
        return [{"value": 1, "id": id, "tries": 1, "receipt": id}, False]
def report():
    while len(begun) < 100: time.sleep(0.005)
    print(len(requests), flush=True)
    os._exit(0)
threading.Thread(target=report, daemon=True).start()
jobs = Consumer(Queue(), "o", 3600)
`
	for _, c := range []struct{ name, command, program string }{
		{"typescript", "node", ts},
		{"run", "python3", py + `jobs.run(lambda job: begun.append(job) or time.sleep(3600), 100)`},
		{"arun", "python3", py + `asyncio.run(jobs.arun(lambda job: begun.append(job) or asyncio.sleep(3600), 100))`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if out := runClient(t, dir, c.command, c.program); out != "100" {
				t.Errorf("got %q, want 100 requests", out)
			}
		})
	}
}

// Each job starts from the context in which its worker was started, whatever earlier jobs have set. Python's jobs
// still share their thread's variables. The programs stand in for the queue.
func TestJobsStartFromTheWorkersContext(t *testing.T) {
	dir := writeRuntimes(t)
	const ts = `const { consumeQueue } = await import("./syncsh.js");
const tenant = new (await import("node:async_hooks")).AsyncLocalStorage();
const stop = new AbortController(), seen = [];
let id = 0;
const _call = async () => [{ value: 1, id: ++id, tries: 1, receipt: id }, false];
function work(job) {
  if (seen.push(tenant.getStore()) === 3) stop.abort();
  tenant.enterWith(job.id);
}
await tenant.run("public", () => consumeQueue({ _call }, "o", work, { signal: stop.signal }));
console.log(...seen);`
	const py = `import asyncio, contextvars, itertools, threading
from syncsh import Consumer
tenant, local, ids, seen = contextvars.ContextVar("tenant", default=None), threading.local(), itertools.count(1), []
class Queue:
    timeout = 60
    def _run(self, *_):
        return [{"value": 1, "id": (id := next(ids)), "tries": 1, "receipt": id}, False]
def work(job):
    seen.append(tenant.get() if vars(local).setdefault("first", job.id) == 1 else "another thread")
    tenant.set(job.id)
    if len(seen) == 3: jobs.stop()
jobs = Consumer(Queue(), "o", 3600)
tenant.set("public")
`
	for _, c := range []struct{ name, command, program string }{
		{"typescript", "node", ts},
		{"run", "python3", py + "jobs.run(work)\nprint(*seen)"},
		{"arun", "python3", py + "asyncio.run(jobs.arun(work))\nprint(*seen)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if out := runClient(t, dir, c.command, c.program); out != "public public public" {
				t.Errorf("the jobs began as %q, want public each time", out)
			}
		})
	}
}

// The decimal module keeps one mutable object in a context variable, so a copy of the context would still share it.
func TestThreadedJobsHaveTheirOwnDecimalContext(t *testing.T) {
	const program = `import decimal, itertools
from syncsh import Consumer
ids, seen = itertools.count(1), []
class Queue:
    timeout = 60
    def _run(self, *_):
        return [{"value": 1, "id": (id := next(ids)), "tries": 1, "receipt": id}, False]
def work(job):
    seen.append(decimal.getcontext().prec)
    decimal.getcontext().prec = 2
    if len(seen) == 2: jobs.stop()
jobs = Consumer(Queue(), "o", 3600)
decimal.getcontext().prec = 9
jobs.run(work)
print(*seen, decimal.getcontext().prec)`
	if out := runClient(t, writeRuntimes(t), "python3", program); out != "9 9 9" {
		t.Errorf("two jobs and then the worker had the precisions %q, want 9 each time", out)
	}
}
