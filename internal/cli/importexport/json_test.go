package importexport

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/effort"
)

func TestJSONArrays(t *testing.T) {
	const both = `[{"a":1}] [{"a":"],"}]`
	checkRows(t, []rowsCase{
		{`[{"a":1},{"a":"],"}]`, Options{}, both},
		{"\ufeff\r\n[\r\n  {\r\n    \"a\": 1\r\n  }, {\"a\": \"],\"}\r\n]\r\n", Options{}, both},
		{"[{\"a\":1}]\n[]\n[{\"a\":\"],\"}]\n", Options{}, both},
		{"{\n\"a\":1\n}\n{\n\"a\":\"],\"\n}\n", Options{Format: JSON}, both},
		{"[]", Options{}, ""},
		{"", Options{Format: JSON}, ""},

		{`[{"a":1},2,{"a":3}]`, Options{}, `[{"a":1}] ! row 2: "2" is not a JSON object`},
		{`[{"a":1},2,{"a":3}]`, Options{From: 3}, `[{"a":3}]`},
		{`[{"a":1}]`, Options{From: 2}, ""},
		{`[{"a":1}]`, Options{From: 3}, "! row 3 is past the end of the input, which ends at row 1"},
		{`[{"a":1}{"a":2}]`, Options{}, `[{"a":1}] ! row 2: invalid JSON`},
		{`[{"a":1},]`, Options{}, `[{"a":1}] ! row 2: invalid JSON`},
		{`[{"a":1}}`, Options{}, `[{"a":1}] ! row 2: invalid JSON`},
		{`[{"a":1}]{"a":2}`, Options{}, `[{"a":1}] ! row 2: invalid JSON: unexpected data after the array`},
		{"[{\"a\":\"\xeb\"}]", Options{}, "! nothing was imported, because \"\\xeb\" in line 1 is not UTF-8"},
	})
}

// Valid JSON whose object spans lines is not called invalid, wherever its first line ends.
func TestObjectThatSpansLines(t *testing.T) {
	const feature = `{"type":"Feature","geometry":null,"properties":{"id":1}}`
	const advice = "! line 1: the object continues on the next line, but JSON Lines has one object per line; " +
		"pass --format json if each object is a row; if the rows are in a field, as in GeoJSON, name it with --rows"
	lines := Options{Format: JSONLines}
	checkRows(t, []rowsCase{
		{`{"a":[` + "\n1]}", Options{}, advice},
		{`{"type":"FeatureCollection","features":[` + "\n" + feature + "\n]}\n", lines, advice},
		{`{"type":"FeatureCollection",` + "\r\n\r\n" + `"features":[` + feature + "]}", lines, advice},
		{"{\n" + `"features":[` + feature + "]}", lines, advice},
		{`{"a":[` + "\n1]}", Options{Format: JSON}, `[{"a":[1]}]`},
		{feature + "\n", Options{}, `[{"geometry":null,"properties":{"id":1},"type":"Feature"}]`},

		// These were truncated.
		{`{"a":[` + "\n\n", Options{}, "! line 1: invalid JSON"},
		{`{"a":"x` + "\n" + `{"a":2}`, Options{}, "! line 1: invalid JSON"},
		{`{"a":1` + "\n" + `{"a":2}`, Options{}, "! line 1: invalid JSON"},
		{`{"a":1}` + "\n" + `{"a":` + "\n" + `{"a":3}`, Options{}, `[{"a":1}] ! line 2: invalid JSON`},
	})
}

// --decimal is advised only for text that it would turn into a number.
func TestAdviceForSeparators(t *testing.T) {
	types := map[string]string{"n": typeNumber}
	checkRows(t, []rowsCase{
		{`{"n":"1,000.00"}`, Options{Types: types}, `! line 1: field "n": "1,000.00" is not a number; pass --decimal '.'`},
		{"a;n\nx;1,000.00\n", Options{Types: types, Decimal: "."}, `[{"a":"x","n":1000}]`},
		{`{"n":"1,00.00"}`, Options{Types: types}, `! line 1: field "n": "1,00.00" is not a number; save numbers with the digits`},
		{`{"n":"10,50"}`, Options{Types: types}, `! line 1: field "n": "10,50" is not a number; pass --decimal ','`},
		{`{"n":"10,50"}`, Options{Types: types, Decimal: ","}, `[{"n":10.5}]`},
	})
}

// An array that was truncated at any byte never passes for complete.
func TestTruncatedJSONArray(t *testing.T) {
	const file = `[{"a":[1]}, {"a":"x"} ]`
	for size := 1; size < len(file); size++ {
		if got := readRows(strings.NewReader(file[:size]), Options{}); !strings.Contains(got, "invalid JSON: unexpected end of") {
			t.Errorf("%s: got %s, want an error about its end", file[:size], got)
		}
	}
}

// An array on one line may be larger than any row, and is not held in memory.
func TestJSONArrayIsStreamed(t *testing.T) {
	effort.Long(t)
	element := `{"a":"` + strings.Repeat("x", 1<<20) + `"},`
	count := rowBytesMax>>20 + 2
	parts := []io.Reader{strings.NewReader("[")}
	for range count {
		parts = append(parts, strings.NewReader(element))
	}
	parts = append(parts, strings.NewReader("{}]"))
	before := liveBytes()
	rows, _, err := NewRows(io.MultiReader(parts...), Options{From: count})
	if err != nil {
		t.Fatal(err)
	}
	if row, err := rows(); err != nil || row.Line != count {
		t.Fatalf("got row %d and error %v, want row %d", row.Line, err, count)
	}
	if held := liveBytes() - before; held > rowBytesMax/4 {
		t.Errorf("reading rows of 1 MiB holds %d MiB", held>>20)
	}
	runtime.KeepAlive(rows)
}

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// An integer of any length keeps its digits as a string, and is never rounded as a number.
func TestLongIntegersInJSON(t *testing.T) {
	asString := Options{Key: "id", Types: map[string]string{"id": typeString}}
	for _, id := range []string{"9007199254740992", "9007199254740993", "-1541815603606036481", "340282366920938463463374607431768211455"} {
		file, quoted := `{"id":`+id+`}`, `"`+id+`"`
		row := `{"id":` + quoted + `}`
		checkRows(t, []rowsCase{
			{file, withParams("row {id: string}"), "[" + row + "]"},
			{"[" + file + "]", withParams("row {id?: string}"), "[" + row + "]"},
			{file, withParams("id string", "row table"), "[" + quoted + "," + row + "]"},
			{file, asString, "[" + quoted + "," + row + "]"},
		})
	}
	const (
		tooLarge = `! line 1: field "id": 9007199254740993 is too large to represent exactly as a number; pass --type id=string`
		nested   = "! line 1: numbers are 64-bit floats, which can't hold '9007199254740993'"
	)
	checkRows(t, []rowsCase{
		{`{"id":9007199254740993}`, Options{}, tooLarge},
		{`{"id":9007199254740993}`, Options{Key: "id"}, tooLarge},
		{`{"id":9007199254740993}`, withParams("row {id: number}"), tooLarge},
		{`{"id":9007199254740992}`, withParams("row {id: integer}"), `[{"id":9007199254740992}]`},
		{`{"ids":[{"a":9007199254740992}]}`, Options{Format: JSONLines}, `[{"ids":[{"a":9007199254740992}]}]`},
		{`{"ids":[{"a":9007199254740993}]}`, Options{Format: JSONLines}, nested},
		{`{"$key":9007199254740993,"$value":1}`, Options{}, nested},
		{`{"m":{"$map":[[1,9007199254740993]]}}`, Options{}, nested},
		{`{"m":{"$map":[[9007199254740993,1]]}}`, Options{}, "! line 1: invalid JSON: numbers are 64-bit floats"},
	})
}

// Options.Types converts the fields of JSON rows, and overrides their annotations.
func TestTypesInJSON(t *testing.T) {
	o := withParams("id integer", "row {id: integer, ok: string}")
	o.Types = map[string]string{"id": typeString, "ok": typeBoolean, "tags": typeJSON}
	checkRows(t, []rowsCase{
		{`{"id":7,"ok":1,"tags":"[\"a\"]"}`, o, `["7",{"id":"7","ok":true,"tags":["a"]}]`},
		{`{"id":7,"ok":2}`, o, `! line 1: "ok" has the wrong type: expected boolean`},
		{`{"id":7}`, o, `! line 1: "ok" is missing`},
	})
}

func TestPythonsNaN(t *testing.T) {
	const advice = `invalid JSON: Python's json module writes %s, which JSON lacks; write null for a missing value`
	checkRows(t, []rowsCase{
		{`{"a": "x", "n": NaN}`, Options{}, "! line 1: " + fmt.Sprintf(advice, "NaN")},
		{`[{"n": 1}, {"n": [-Infinity]}]`, Options{}, `[{"n":1}] ! row 2: ` + fmt.Sprintf(advice, "-Infinity")},
		{`{"a": "\", NaN", "n": x}`, Options{}, "! line 1: invalid JSON: invalid character 'x'"},
		{`{"n": null, "m": {"$number":"nan"}}`, Options{}, `[{"m":{"$number":"nan"},"n":null}]`},
	})
}
