package importexport

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

// asFile returns options with which the input can be read twice, as a regular file can.
func asFile(file string, o Options) Options {
	o.Reopen = func() io.Reader { return strings.NewReader(file) }
	return o
}

// manyRows exceeds the sample.
const manyRows = sampleBytes / 8

func TestNotesBelowTheRows(t *testing.T) {
	const rows = `[{"a":"w","b":"x","c":""}] [{"a":"y","b":"z\nz","c":""}]`
	for _, notes := range []string{
		",,\n,,\nSource: survey,,\nRevised,,\n",
		"\"---\"\nQuery: all\n\nRates, per year\nSee \"Methods\"\n",
		"\n\"Two\nlines, here\",,\n,,\n",
		"Source",
	} {
		if got := followAdvice(t, "a,b,c\nw,x,\ny,\"z\nz\",\n"+notes, Options{}, "--last-line 4"); got != rows {
			t.Errorf("%q: got %s, want %s", notes, got, rows)
		}
	}
	const titled = "Source,Office\nUpdated,today\n\nland,town,n\nPeru,Lima,1\nMali,Gao,2\nCuba,Moa,3\n\nProvisional\n"
	if got := followAdvice(t, titled, Options{}, "--header-line 4 --last-line 7 --type 'n=number'"); !strings.HasSuffix(got, `"n":3}]`) {
		t.Errorf("got %s, want three rows", got)
	}
}

// A sheet's table may begin in any column, and its notes with it.
func TestNotesBesideEmptyColumns(t *testing.T) {
	const file = ",,\n,name,town\n,ann,Bonn\n,bob,Gao\n,,\n,Source: survey,\n"
	const rows = `[{"name":"ann","town":"Bonn"}] [{"name":"bob","town":"Gao"}]`
	if got := followAdvice(t, file, Options{}, "--last-line 4"); got != rows {
		t.Errorf("got %s, want %s", got, rows)
	}
	checkRows(t, []rowsCase{
		{",a,b\n0,x,y\n1,s,\n", Options{}, `[{"a":"x","b":"y"}] [{"a":"s","b":""}]`},
		{",a\n,x\n\n,y\n", Options{HeaderLine: 1}, `[{"a":"x"}] [{"a":"y"}]`},
	})
}

// Notes far below the sample prevent the import of a file, and stop that of a pipe before their first line.
func TestLateNotes(t *testing.T) {
	file := "name,town\n" + strings.Repeat("ann,Bonn\n", manyRows) + "\nSource,\nRevised,\n"
	flag := fmt.Sprint("--last-line ", manyRows+1)
	if got := followAdvice(t, file, asFile(file, Options{}), flag); strings.Count(got, "Bonn") != manyRows || !strings.HasSuffix(got, `"Bonn"}]`) {
		t.Errorf("got ...%s, want all rows and no notes", got[len(got)-100:])
	}
	stop := fmt.Sprintf(`! line %d: the lines from %[1]d on look like notes, such as "Source"; if they are rows, pass --keep-sparse; otherwise %s leaves them out`, manyRows+3, flag)
	if got := readRows(strings.NewReader(file), Options{}); !strings.HasSuffix(got, `"Bonn"}] `+stop) {
		t.Errorf("got ...%s, want rows and then %s", got[len(got)-200:], stop)
	}
	checkRows(t, []rowsCase{
		{file, Options{From: manyRows + 3}, stop},
		{file, Options{From: manyRows + 3, LastLine: manyRows + 1}, ""},
	})
}

func TestSparseRowsThatAreNoNotes(t *testing.T) {
	const full, sparse = `[{"a":"x","b":"y"}] `, `[{"a":"s","b":""}] `
	cases := []rowsCase{
		{"a,b\nx,y\ns,\ns,\nx,y\ns,\n", Options{}, full + sparse + sparse + full + sparse},
		{"a,b\ns,\ns,\n", Options{}, sparse + sparse},
		{"a,b\nx,y\ns,\n", Options{KeepsSparse: true}, full + sparse},
		{"a,b\nx,y\ns,\nnote\n", Options{LastLine: 3}, full + sparse},
		{"a,b\nx,y\n" + strings.Repeat("s,\n", noteLinesMax+5), Options{}, full + strings.Repeat(sparse, noteLinesMax+5)},
		{"a\nx\ns\n", Options{}, `[{"a":"x"}] [{"a":"s"}]`},
		// A blank line sets notes apart from rows that look alike.
		{"a,b\ns,\nx,y\n\nSource,\n", Options{}, "! nothing was imported, because the lines from 5 on look like notes"},
		// An open quote may have swallowed rows.
		{"a,b\nx,y\ns,\n\"x,y\nx,y\n", Options{}, `! line 4: extraneous or missing "`},
	}
	for i := range cases {
		cases[i].want = strings.TrimSpace(cases[i].want)
	}
	checkRows(t, cases)
}

// A --last-line that is left over from a shorter file drops no row silently.
func TestRowAfterTheLastLine(t *testing.T) {
	checkNotes(t, Options{LastLine: 2}, map[string]string{
		"a,b\nx,y\nSource,\n\"x\n": "",
		"a,b\nx,y\nSource,\nv,w\n": "line 4 looks like a row, but --last-line 2 leaves it out",
	})
}

// One error names the encoding, the notes, the types and the doubts, wherever they are.
func TestOneErrorNamesEverything(t *testing.T) {
	filler := strings.Repeat("lamp;31.12.2025;1,50 \x80\n", manyRows)
	file := "Gr\xf6\xdfe;Tag;Betr\xe4ge\n" + filler + "Caf\xe9;08.11.2025;1.200,00 \x80\na;31.12.2025;2,00 \x80;\nQuelle: Amt\n"
	flags := fmt.Sprintf("--last-line %d --type 'Tag=time,3=amount' --decimal , --date-order dmy", manyRows+3)
	for _, o := range []Options{{}, asFile(file, Options{})} {
		got := readExactly(strings.NewReader(file), o)
		if !strings.Contains(got, `"Gr\xf6\xdfe" in line 1 is not UTF-8`) || !strings.Contains(got, "has 4 cells") || !strings.HasSuffix(got, "then add: "+flags) {
			t.Errorf("got %s\nwant the encoding, the shifted row and the flags %s", got, flags)
		}
	}
	got := followAdvice(t, file, Options{Encoding: mustEncoding("windows-1252"), Ignore: []diag.Code{diag.RowAltered}}, strings.Replace(flags, "3=", "Beträge=", 1))
	if want := `[{"Größe":"Café","Tag":1762560000,"Beträge":1200}]`; !strings.Contains(got, want) || strings.Contains(got, "! ") {
		t.Errorf("got ...%s, want %s and no error", got[len(got)-300:], want)
	}
}

// A late accent prevents the import of a file that needs no other flag. A title's doesn't.
func TestLateAccent(t *testing.T) {
	for _, file := range []string{
		"name,town\n" + strings.Repeat("ann,Bonn\n", manyRows) + "bob,K\xf6ln\n",
		strings.Repeat(`{"town":"Bonn"}`+"\n", manyRows+1) + "{\"town\":\"K\xf6ln\"}",
	} {
		checkRows(t, []rowsCase{{file, asFile(file, Options{}), fmt.Sprintf(`! nothing was imported, because "K\xf6ln" in line %d is not UTF-8`, manyRows+2)}})
	}
	checkRows(t, []rowsCase{{"St\xe4dte\n\na,b\nx,y\n", Options{}, `[{"a":"x","b":"y"}]`}})
}

// Final rows whose other cells are empty may be data, so the error offers both flags and advises neither.
func TestAdviceDropsNoRowThatMayBeData(t *testing.T) {
	const start = "a,b\nx,y\ns,\n"
	const full, sparse = `[{"a":"x","b":"y"}]`, ` [{"a":"s","b":""}]`
	for _, c := range []struct {
		file, offer string
		keeping     Options
		last        int
	}{
		{start, "pass --keep-sparse; otherwise --last-line 2 ", Options{KeepsSparse: true}, 2},
		{start + "\nSource,\n", "up to line 3, pass --last-line 3; otherwise --last-line 2 ", Options{LastLine: 3}, 2},
		{start + "Source\n", "up to line 3, pass --last-line 3; otherwise --last-line 2 ", Options{LastLine: 3}, 2},
		{start + "---,\nSource,\n", "up to line 3, pass --last-line 3; otherwise --last-line 2 ", Options{LastLine: 3}, 2},
	} {
		if got := readRows(strings.NewReader(c.file), Options{}); !strings.Contains(got, c.offer) || strings.Contains(got, "then add") {
			t.Errorf("%q: got %s, want only the offer %q", c.file, got, c.offer)
		}
		checkRows(t, []rowsCase{{c.file, c.keeping, full + sparse}, {c.file, Options{LastLine: c.last}, full}})
	}
	// A blank line sets nothing apart if it follows every row.
	followAdvice(t, "a,b\n\nx,y\n\nv,w\n\ns,\n", Options{}, "")
}

// If an empty cell is nil, rows that end with nil are rows. Lines that are set apart are still notes.
func TestFinalNullsAreRows(t *testing.T) {
	const file = "a,b\nx,y\ns,\nt,\n"
	const rows = `[{"a":"x","b":"y"}] [{"a":"s"}] [{"a":"t"}]`
	o := Options{NullIsEmpty: true}
	checkRows(t, []rowsCase{{file, o, rows}})
	for _, notes := range []string{"\nSource,\n", "(3 rows)\n", "-----,\nSource,\n", "====,===\nSource,\n", "---,---\n"} {
		if got := followAdvice(t, file+notes, o, "--last-line 4"); got != rows {
			t.Errorf("%q: got %s, want %s", notes, got, rows)
		}
	}
}

// A final row of missing values is no dashed line, even if dashes stand for them.
func TestDashesMayStandForNil(t *testing.T) {
	o := Options{Null: "---"}
	checkRows(t, []rowsCase{{"a,b\nx,---\n---,---\n", o, `[{"a":"x"}]`}})
	followAdvice(t, "a,b\nx,---\n-----,-----\n", o, "--last-line 2")
}
