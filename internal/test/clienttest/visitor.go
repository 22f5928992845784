package clienttest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/internal/test/chromium"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// A Visitor is a browser profile with tabs of the booking page.
type Visitor struct {
	T    *testing.T
	Name string
	Tabs []*chromium.Tab
}

// Await waits until a JavaScript expression has the expected value in a tab.
func (v *Visitor) Await(tab int, js string, want any) {
	v.T.Helper()
	for deadline := time.Now().Add(wiretest.Patience); ; time.Sleep(20 * time.Millisecond) {
		got, err := v.Tabs[tab].Eval(js)
		if err == nil && got == want {
			return
		}
		if errors.Is(err, chromium.ErrEnded) || time.Now().After(deadline) {
			v.T.Fatalf("%s's tab %d: %s\ngot %v (%v), want %v\n%s", v.Name, tab, js, got, err, want, strings.Join(v.Tabs[tab].Browser.Errors(), "\n"))
		}
	}
}

// AwaitRows waits until, in every tab, the HTML list with the given id is up to date and shows the
// rows in want, which are separated by commas.
func (v *Visitor) AwaitRows(listID, want string) {
	v.T.Helper()
	for tab := range v.Tabs {
		v.AwaitRowsIn(tab, listID, want)
	}
}

func (v *Visitor) AwaitRowsIn(tab int, listID, want string) {
	v.T.Helper()
	v.Await(tab, fmt.Sprintf(`[...document.querySelectorAll("#%s:not(.stale) li")].map(li => li.firstChild.data).join(", ")`, listID), want)
}
