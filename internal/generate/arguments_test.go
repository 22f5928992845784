package generate

import (
	"net/http"
	"testing"
)

// A call with a bad option or value fails at once and alone. The advice for a time leads to seconds.
func TestBadCallsFailAlone(t *testing.T) {
	dir := writeRuntimes(t)
	for _, c := range []struct{ name, command, program, want string }{
		{"options", "node", `
const call = (...options) => cluster.call("o", "m", [], ...options).then(() => "done", (e) => e.code ?? e.name);
for (const bad of [[1, NaN], [1, null], [1, "5000"], [{ timeout: 1 }], [1, 0], [1, -1], [1, Infinity]]) {
  console.log(...await Promise.all([call(), call(...bad), call()]));
}`, `done TypeError done
done TypeError done
done TypeError done
done TypeError done
done timeout done
done timeout done
done done done`},
		{"options", "python3", `
for bad in lambda: Cluster(timeout=float("nan")), lambda: cluster.call("o", "m", returns=None):
    try:
        bad()
    except TypeError as e:
        print(str(e).split()[0])
print(cluster.call("o", "m"))`, "timeout\nreturns\n1"},
		{"times", "node", `
const values = [new Date(90_000)], seconds = new Set();
if (globalThis.Temporal) { // some builds of Node.js lack it
  const instant = Temporal.Instant.fromEpochMilliseconds(90_000);
  values.push(instant, instant.toZonedDateTimeISO("UTC"), Temporal.Duration.from("PT90S"));
}
for (const value of values) {
  const advice = await cluster.call("o", "m", [{ value }]).catch((e) => e.message.split(", as ")[1]);
  seconds.add(eval(advice.replace(/^\w+/, "value")));
}
console.log(...seconds)`, "90"},
		{"times", "python3", `
from datetime import date, datetime, time, timedelta, timezone
zone = timezone.utc
for value in datetime(1970, 1, 2, tzinfo=zone), date(1970, 1, 2), timedelta(days=1):
    try:
        cluster.call("o", "m", {"due": value})
    except TypeError as e:
        print(eval(str(e).split(", as ")[1].split(", or ")[0]))`, "86400.0\n86400.0\n86400.0"},
	} {
		t.Run(c.name+"/"+c.command, func(t *testing.T) {
			t.Parallel()
			_, connect := startMockNodes(t, func(c *mockNodes, _ int, w http.ResponseWriter, r *http.Request) {
				c.executeBatch(w, r, func(string) bool { return true })
			})
			if got := runClient(t, dir, c.command, c.program, "SYNCSH_CONNECT="+connect); got != c.want {
				t.Errorf("it prints\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}
