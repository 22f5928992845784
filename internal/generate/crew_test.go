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
