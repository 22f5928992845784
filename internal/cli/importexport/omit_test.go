package importexport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"

	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestOmitMatchesFieldsLikeHeadings(t *testing.T) {
	omit := func(key string, names ...string) Options { return Options{Key: key, Omit: names} }
	typed := Options{Omit: []string{"pin"}, Types: map[string]string{"PIN": typeString}}
	checkRows(t, []rowsCase{
		{`{"a":1,"Password":"x"}` + "\n" + `{"a":2,"password":"y"}`, omit("", "password"), `[{"a":1}] [{"a":2}]`},
		{`[{"a":1,"Card Number":"x"}]`, omit("", "card_number"), `[{"a":1}]`},
		{`{"$key":"k","$value":{"a":1,"Pin":2}}`, omit("", "pin"), `["k",{"a":1}]`},
		{`{"ID":"k","a":1}`, omit("ID", "id"), `["k",{"a":1}]`},
		{`{"ID":"k","id":1}`, omit("ID", "id"), `["k",{"ID":"k"}]`},
		{`{"PIN":"k"}`, typed, `! nothing was imported, because no row has the field "pin"`},
	})
}

func TestNoRowPrecedesAnOmittedField(t *testing.T) {
	const (
		file   = `{"a":1}` + "\n" + `{"a":2,"pin":3}` + "\n" + `{"a":3}` + "\n"
		absent = `! nothing was imported, because no row has the field "pim" for --omit; correct the name, or pass --ignore row-altered`
	)
	pin := Options{Omit: []string{"pin"}}
	checkRows(t, []rowsCase{
		{file, pin, `[{"a":1}] [{"a":2}] [{"a":3}]`},
		{file, Options{Omit: []string{"pin", "pim"}}, absent},
		{`[{"a":1,"pin":2}]`, Options{Omit: []string{"pim"}}, absent},
		{file, Options{Omit: []string{"pin", "pim"}, Ignore: []diag.Code{diag.RowAltered}}, `[{"a":1}] [{"a":2}] [{"a":3}]`},
		{"", pin, ""},

		// The rows that a resumed import skips count too.
		{file, Options{Omit: []string{"pin"}, From: 3}, `[{"a":3}]`},
		{file, Options{Omit: []string{"pin"}, From: 3, Ignore: []diag.Code{diag.RepeatedKey}}, `[{"a":3}]`},
		{file, Options{Omit: []string{"pim"}, From: 3}, absent},

		// A bad row stops the import as usual, unless a name has yet to be found.
		{file + "x", pin, `[{"a":1}] [{"a":2}] [{"a":3}] ! line 4: not a JSON object`},
		{`{"a":1}` + "\n" + `{"pin":1}`, Options{Key: "a", Omit: []string{"pin"}}, `[1,{"a":1}] ! line 2: the row has no field "a"`},
		{`{"a":1}` + "\nx\n" + file, pin, `! nothing was imported, because line 2 can't be read, and no earlier row has the field "pin" for --omit: not a JSON object`},
	})
}

func TestReadingAheadIsBounded(t *testing.T) {
	effort.Long(t)
	row := fmt.Sprintf(`{"a":%q}`+"\n", strings.Repeat("x", 1<<20))
	file := strings.Repeat(row, heldBytesMax>>20+1) + `{"pin":1}`
	_, _, err := NewRows(strings.NewReader(file), Options{Omit: []string{"pin"}})
	if err == nil || !strings.Contains(err.Error(), "no row in the first 64 MiB") {
		t.Errorf("got the error %v, want one about the first 64 MiB", err)
	}
}
