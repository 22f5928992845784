package luatext

import (
	"math"
	"strings"
	"testing"
)

func TestParseArg(t *testing.T) {
	for arg, want := range map[string]string{
		`5`: `5`, `-1.5`: `-1.5`, `0`: `0`, `true`: `true`, `nil`: `nil`,
		`01234`: `"01234"`, `1.10`: `"1.10"`, `5.0`: `"5.0"`, `1e3`: `"1e3"`, `0x10`: `"0x10"`, `+5`: `"+5"`, ` 5`: `" 5"`, `-0`: `"-0"`,
		`123456789012345678901`: `"123456789012345678901"`, `9007199254740993`: `"9007199254740993"`, `5;`: `"5;"`, `(5)`: `"(5)"`,
		`"5"`: `"5"`, `'a--b'`: `"a--b"`, `"a" .. "b"`: `"\"a\" .. \"b\""`, `"a";`: `"\"a\";"`, `"a`: `"\"a"`,
		`{a = 1, 2}`: `{2, a = 1}`, `{}`: `{}`, `{f()}`: `"{f()}"`, `{"a":1}`: `"{\"a\":1}"`,
		`[[1,2],[3,4]]`: `"[[1,2],[3,4]]"`, ``: `""`, `red`: `"red"`, `true;`: `"true;"`,
	} {
		if v, err := ParseArg(arg); err != nil || Format(v) != want {
			t.Errorf("%s is %s, %v; want %s", arg, Format(v), err, want)
		}
	}
	const refused = "can't hold '1234567890123456789'; write it as text, in quotes"
	if v, err := ParseArg("{id = {1234567890123456789}}"); err == nil || !strings.Contains(err.Error(), refused) {
		t.Errorf("an id in a table: %v, %v", v, err)
	}
	if v, err := ParseJSON(`{"id": [1234567890123456789]}`); err == nil || !strings.Contains(err.Error(), refused) {
		t.Errorf("an id in JSON: %v, %v", v, err)
	}
}

func TestParseDecimal(t *testing.T) {
	for arg, want := range map[string]float64{
		"19.90": 19.9, "20.00": 20, "100": 100, "-0.50": -0.5, ".5": 0.5, "+5": 5, "1E3": 1000, "0.0000001": 1e-7, "0.00": 0, "-0.00": 0,
		"9007199254740992.0": 1 << 53,
	} {
		if n, ok := ParseDecimal(arg); !ok || math.Float64bits(float64(n)) != math.Float64bits(want) {
			t.Errorf("%s is %v, %v; want %v", arg, n, ok, want)
		}
	}
	for _, arg := range []string{
		"", ".", "5.", "007", "0x10", "1_000", "1,000.00", " 5", "5\n", "inf", "nan", "1e999", "1e-999",
		"9007199254740993", "9007199254740993.0", "1234567890123456800.0", "0.12345678901234567890",
	} {
		if n, ok := ParseDecimal(arg); ok {
			t.Errorf("%q is %v; want no number", arg, n)
		}
	}
}
