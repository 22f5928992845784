package web

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
)

// docs/HTTP.md must match the server. The document must have an anchor for each error code, because
// error responses link to it. It must also list each route, and state the current limits. Each
// route needs an example command, there or in sdk/README.md.
func TestHTTPDocMatchesServer(t *testing.T) {
	text, err := os.ReadFile("../../../docs/HTTP.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("server.go")
	if err != nil {
		t.Fatal(err)
	}
	forClients, err := os.ReadFile("../../../sdk/README.md")
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	examples := page + string(forClients)
	codes := []string{noLogin("").Code}
	for _, c := range slices.Collect(maps.Keys(statuses)) {
		codes = append(codes, c.String())
	}
	for _, code := range codes {
		if strings.Count(page, `<a id="`+code+`"></a>`) != 1 {
			t.Errorf("no place explains %s", code)
		}
	}
	for code := client.Code(1); !strings.HasPrefix(code.String(), "code_"); code++ {
		if statuses[code] == 0 {
			t.Errorf("%v has no status", code)
		}
	}
	routes := regexp.MustCompile(`"([A-Z]+) (/[^{" ]+)`).FindAllStringSubmatch(string(source), -1)
	if len(routes) < 15 {
		t.Errorf("%d requests were found", len(routes))
	}
	for _, r := range routes {
		if !strings.Contains(page, "`"+r[1]+" "+r[2]) || !regexp.MustCompile(`(?m)^\$ .*curl .*:7400`+regexp.QuoteMeta(r[2])).MatchString(examples) {
			t.Errorf("%s %s is not there, or no command asks it", r[1], r[2])
		}
	}
	seconds := func(d time.Duration) string { return fmt.Sprintf("%d s", int(d.Seconds())) }
	for _, limit := range []string{
		fmt.Sprintf("%d KiB, within %s", headBytesMax>>10, seconds(headTimeout)), fmt.Sprintf("%d MiB; all", bodyBytesMax>>20),
		fmt.Sprintf("%d,%03d in flight", linesMax/1000, linesMax%1000), fmt.Sprintf("%d,%03d; one more", callsMax/1000, callsMax%1000),
		fmt.Sprintf("closed after %d min", int(idleTimeout.Minutes())), "nothing for " + seconds(writeTimeout), "comment every " + seconds(pulse),
		fmt.Sprintf("1ms to %dh | %v |", int(timeoutMax.Hours()), client.DefaultTimeout),
	} {
		if !strings.Contains(page, limit) {
			t.Errorf("no limit reads %q", limit)
		}
	}
}
