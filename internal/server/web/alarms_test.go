package web

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/wire"
)

// Every user can see that a node has an alarm. The alarm's text may quote any object's data, so
// only users who may read all objects see that text. The test checks this over both HTTP and the
// binary protocol.
func TestAlarmTextRequiresRead(t *testing.T) {
	const private = "salary 91000"
	s := newSecuredSite(t)
	s.node.StartupFailed(errors.New("bad row: " + private))
	for _, c := range []struct {
		user, permission string
		sees             bool
	}{{"anna", "call:counter", false}, {"ben", "read", true}} {
		as := s.newUserSite(c.user, c.permission)
		_, overHTTP := as.ask("GET /v1/status", "")
		secret, err := secure.ParseSecret(as.login.Secret)
		if err != nil {
			t.Fatal(err)
		}
		user, err := s.node.Login(c.user, secret)
		if err != nil {
			t.Fatal(err)
		}
		cl, err := client.Dial(t.Context(), client.Config{Addrs: []string{s.node.Name()}, Dial: s.node.DialAs(user)})
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		status, err := cl.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		direct, _ := json.Marshal(status)
		for _, text := range []string{overHTTP, string(direct)} {
			if !strings.Contains(text, wire.AlarmStartupFailed) || strings.Contains(text, private) != c.sees {
				t.Errorf("%s got %s", c.user, text)
			}
		}
	}
}
