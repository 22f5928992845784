package access

import (
	"errors"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// An unknown or malformed command or query must be denied to everyone, even to an administrator.
func TestUnknownIsDenied(t *testing.T) {
	admin := Rights{{Right: Admin}}
	for _, b := range [][]byte{nil, {0x90}, {0x91, 0}, {0x93, 99, 0, 0}, {0x91, 99}, {0xc1}, {0x96, 1, 0, 0, 7, 7, 7}, codec.AppendString(nil, "x")} {
		if need, err := needOfCommand(b); err == nil && admin.Allow(need) {
			t.Errorf("command % x is allowed", b)
		}
		if need, err := needOfQuery(b); err == nil && admin.Allow(need) {
			t.Errorf("query % x is allowed", b)
		}
	}
	if need, err := needOfQuery(command.AppendQuery(nil, "", "m", nil)); err != nil || (Rights{{Right: Read, Objects: []string{"o"}}}).Allow(need) {
		t.Errorf("an object without a name is allowed: %v", err)
	}
}

func TestRights(t *testing.T) {
	for _, c := range []struct {
		right, object string
		want          bool
	}{
		{"call:kv", "kv", true}, {"call:kv", "kv2", false}, {"call:kv*", "kv2", true}, {"call:kv*", "k", false}, {"call:*", "x", true},
		{"call:a,b*", "bc", true}, {"call:a,b*", "c", false}, {"call", "x", true}, {"read", "x", false},
	} {
		rights, err := ParseRights([]string{c.right})
		if err != nil || rights.Strings()[0] != c.right {
			t.Errorf("%s: %v, %v", c.right, rights.Strings(), err)
		}
		if got := rights.Allow(Need{Right: Call, Object: c.object}); got != c.want {
			t.Errorf("%s for %s: %v", c.right, c.object, got)
		}
	}
	for _, c := range []struct {
		right, object, method string
		want                  bool
	}{
		{"call:kv.get", "kv", "get", true}, {"call:kv.get", "kv", "get2", false}, {"call:kv.get", "kv2", "get", false}, {"call:kv.get", "kv", "", false},
		{"call:kv.g*", "kv", "get", true}, {"call:kv.*", "kv", "set", true}, {"call:kv.*", "kv", "", false}, {"call:kv.", "kv", "", false}, {"call:kv", "kv", "set", true},
	} {
		rights, _ := ParseRights([]string{c.right})
		if got := rights.Allow(Need{Right: Call, Object: c.object, Method: c.method}); got != c.want {
			t.Errorf("%s for %s:%s: %v", c.right, c.object, c.method, got)
		}
	}
	for _, bad := range []string{"", "all", "none", "never", "Read", "read:", "read:a,", "read:*a", "deploy:a", "admin:a", "call:" + strings.Repeat("a,", objectsMax) + "a"} {
		if _, err := ParseRights([]string{bad}); err == nil {
			t.Errorf("%q is a right", bad)
		}
	}
	for _, bad := range []string{"", "a b", "a@b", "ä", "a:b", strings.Repeat("a", NameBytesMax+1)} {
		if CheckName(bad) == nil {
			t.Errorf("%q is a name", bad)
		}
	}
}

func needOfCommand(cmd []byte) (Need, error) {
	h, fields, unreadable := command.Split(cmd)
	need, err := OfCommand(h.Kind, fields)
	return need, errors.Join(unreadable, err)
}

func needOfQuery(query []byte) (Need, error) {
	d := codec.NewDecoder(query)
	kind, unreadable := command.DecodeQueryKind(&d)
	need, err := OfQuery(kind, query[d.Offset():])
	return need, errors.Join(unreadable, err)
}

func TestCheckRejectsImpossibleNames(t *testing.T) {
	for text, want := range map[string]string{
		"call:counter.inc,kv*,*,kv.*,_a1": "",
		"call:kv,counter:inc":             "as in call:counter.inc",
		"call:kv, counter":                `" counter" is not a valid object name`,
		"read:shop-*":                     `"shop-*" is not a valid object name`,
		"call:.inc":                       `"" is not a valid object name`,
		"call:kv.":                        "expected a method name",
	} {
		rights, err := ParseRights([]string{text})
		if err != nil {
			t.Fatalf("a stored user with %s would not load: %v", text, err)
		}
		if err = rights.Check(); (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
