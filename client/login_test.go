package client

import (
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/secure"
)

// A malformed connection string is rejected without showing its secret, because the
// error may be logged.
func TestParseTarget(t *testing.T) {
	secret := secure.NewSecret().String()
	for text, want := range map[string]string{
		"a:1, b:2":                                      "a:1,b:2",
		"syncsh://anna:" + secret + "@a:1,b:2":          "syncsh://anna:" + secret + "@a:1,b:2",
		"\ufeff# nodes\r\na:1\r\n\r\nb:2,\nc:3\n":       "a:1,b:2,c:3",
		"syncsh://anna:" + secret + "@a:1\nb:2\n":       "syncsh://anna:" + secret + "@a:1,b:2",
		"syncsh://anna@a:1":                             "syncsh://anna@a:1",
		`"syncsh://anna:` + secret + `@a:1"`:            "",
		"anna:" + secret + "@a:1":                       "",
		"syncsh://anna:" + secret:                       "",
		"syncsh://anna:" + secret[1:] + "@a:1":          "",
		"syncsh://:" + secret + "@a:1":                  "",
		"syncsh://a@a:1\nsyncsh://b:" + secret + "@a:1": "",
		"syncsh://a@a:1,syncsh://b:" + secret:           "",
		"redis://anna:" + secret + "@a:1/0?x=y@z":       "",
	} {
		got, err := ParseTarget(text)
		if (err == nil) != (want != "") || got.String() != want || (err != nil && strings.Contains(err.Error(), secret[1:10])) {
			t.Errorf("%s: %q, %v", text, got, err)
		}
	}
}

func TestTargetWithTrailingSlash(t *testing.T) {
	for text, want := range map[string]string{"a:1/": "a:1", "a:1/, [::1]:2/": "a:1,[::1]:2", "syncsh://ann@a:1,b:2/": "syncsh://ann@a:1,b:2"} {
		if got, err := ParseTarget(text); err != nil || got.String() != want {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}
