package importexport

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding"
)

func mustEncoding(name string) encoding.Encoding {
	e, err := ParseEncoding(name)
	if err != nil {
		panic(err)
	}
	return e
}

func TestEncodings(t *testing.T) {
	in := func(name string) Options { return Options{Encoding: mustEncoding(name)} }
	checkRows(t, []rowsCase{
		{"a;b\nx;\xa3\xf3d\x9f\n", in("windows-1250"), `[{"a":"x","b":"Łódź"}]`},
		{"a,b\rx,K\x9aln\r", in("macintosh"), `[{"a":"x","b":"Köln"}]`},
		{"a|b\nx|\x83\x7c\x95\x5c\n", in("Shift_JIS"), `[{"a":"x","b":"ポ表"}]`}, // with the bytes of | and \
		{"a\x00\n\x00\xeb\x00", in("utf-16le"), `[{"a":"ë"}]`},
		{"{\"a\":\"\xcc\xe8\xf0\",\"b\":\"\\ufffd\"}", in("cp1251"), "[{\"a\":\"Мир\",\"b\":\"\ufffd\"}]"},
		{"\ufeffa\nKöln\n", in("latin1"), `[{"a":"Köln"}]`},
		{"a\n\ufffd\n", Options{}, "[{\"a\":\"\ufffd\"}]"},
		{"a\x00,\x00b\x00\n\x00", Options{Columns: []string{"a", "b"}}, "! line 1 is not UTF-8; name the file's encoding with --encoding"},
	})
	if _, err := ParseEncoding("ansi"); err == nil {
		t.Error("the encoding ansi was accepted")
	}
}

// A decoder replaces the bytes that its encoding lacks. No row is imported with such a replacement, wherever it is.
func TestBytesThatTheEncodingLacks(t *testing.T) {
	const lacks = "has bytes that its encoding lacks; check --encoding"
	for _, name := range []string{"utf-8", "shift_jis", "windows-1250"} {
		for _, file := range []string{"a,b\x81\nx,y\n", "a,b\nx,y\x81 \n", "{\"a\":\"y\x81 \"}\n", "[{\"a\":\"y\x81 \"}]"} {
			for from := range 2 { // a resumed import is not surveyed
				got := readRows(strings.NewReader(file), Options{Encoding: mustEncoding(name), From: from})
				if !strings.HasPrefix(got, "! ") || !strings.Contains(got, lacks) {
					t.Errorf("%q in %s, from %d: got %s, want only an error", file, name, from, got)
				}
			}
		}
	}
	checkRefusal(t, "a,b\n"+winterRows+"x,\x81\n", Options{Encoding: mustEncoding("windows-1250")}, lacks)
	checkRows(t, []rowsCase{{"{\"a\":\"K\xf6ln\"}", Options{From: 1}, `! line 1: "K\xf6ln" is not UTF-8; name the file's encoding with --encoding`}})
}

// The error guesses no encoding, so the flags that it advises fit any, even for headings that it can't read.
func TestAdviceFitsAnyEncoding(t *testing.T) {
	const file = "Miasto;Ilo\x9c\xe6;\xa3ad\n\xa3\xf3d\x9f;5;x\n"
	refusal := readExactly(strings.NewReader(file), Options{})
	if !strings.Contains(refusal, "--encoding") || strings.Contains(refusal, "125") || !strings.HasSuffix(refusal, "then add: --type '2=number'") {
		t.Errorf("got %s, want --encoding without a value, and a type by position", refusal)
	}
	followAdvice(t, file, strictly("row {Miasto: string}"), "--omit 2,3")
	o := Options{Encoding: mustEncoding("windows-1250"), Types: map[string]string{"2": typeNumber}, Omit: []string{"3"}}
	checkRows(t, []rowsCase{
		{file, o, `[{"Miasto":"Łódź","Ilość":5}]`},
		{"a,b,2\n1,1,1\n", Options{Types: map[string]string{"2": typeNumber}}, `[{"a":"1","b":"1","2":1}]`},
		{"a,b\n1,1\n", Options{Types: map[string]string{"3": typeNumber}}, `! no column "3" for --type`},
	})
}
