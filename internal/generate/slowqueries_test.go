package generate

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A query may take all of the client's timeout at a node that sends keepalives. If they end, it moves.
func TestSlowQueries(t *testing.T) {
	dir := writeRuntimes(t)
	wholeTimeout := regexp.MustCompile(`query-timeout=1\d\.\d+`) // just under 20 s, so that the node can say why a query timed out
	for _, client := range []struct{ name, command, program string }{
		{"typescript", "node", `console.log(...(await Promise.all([cluster.query("o", "m", []), cluster.query("o", "m", [])])))`},
		{"python", "python3", `print(*2 * [Cluster(timeout=20, read="stale").query("o", "m")])`},
		{"asyncio", "python3", `import asyncio
async def main():
    print(*await asyncio.gather(cluster.aquery("o", "m"), cluster.aquery("o", "m")))
asyncio.run(main())`},
	} {
		for firstNode, want := range map[string]string{"slow": "0 0", "frozen": "1 1"} {
			t.Run(client.name+"/"+firstNode, func(t *testing.T) {
				t.Parallel()
				_, connect := startMockNodes(t, func(_ *mockNodes, node int, w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					if !wholeTimeout.MatchString(fmt.Sprint(r.Header["Prefer"])) {
						http.NotFound(w, r)
						return
					}
					for seconds := 0; node == 0 && seconds < 5; seconds++ {
						io.WriteString(w, " ")
						w.(http.Flusher).Flush()
						if firstNode == "frozen" {
							<-r.Context().Done()
							return
						}
						time.Sleep(time.Second)
					}
					for range strings.Lines(string(body)) {
						fmt.Fprintf(w, "{\"values\":[%d]}\n", node)
					}
				})
				if got := runClient(t, dir, client.command, client.program, "SYNCSH_CONNECT="+connect); got != want {
					t.Errorf("got results from the nodes %s, want %s", got, want)
				}
			})
		}
	}
}
