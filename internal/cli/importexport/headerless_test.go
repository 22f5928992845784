package importexport

import (
	"strings"
	"testing"
)

// A first row that looks like data is refused. Either remedy then imports the file.
func TestFirstRowThatLooksLikeData(t *testing.T) {
	for _, column := range [][2]string{
		{"100", "200"}, {"-1.5e3", ".5"}, {"$12.50", "$3"}, {"9.90 €", "3 €"}, {"5%", "7%"}, {"TRUE", "false"},
		{"2024-01-01", "2024-01-02"}, {"2024-01-01 10:00:00+00", ""}, {"1985", "1990"},
		{"ann@x.org", "bob@x.org"}, {"https://x.org", ""}, {"123e4567-e89b-12d3-a456-426614174000", ""}, {"Oslo", "Oslo"},
	} {
		file := "ann," + column[0] + "\nbob," + column[1] + "\n"
		refusal := `! nothing was imported, because "` + column[0] + `" in line 1 looks like data, not like the name of a column; ` +
			columnsAdvice + ", or pass --header-line 1 "
		if got := readExactly(strings.NewReader(file), Options{}); !strings.HasPrefix(got, refusal) {
			t.Errorf("%q: got %s, want %s", file, got, refusal)
		}
		if got := readRows(strings.NewReader(file), Options{Columns: []string{"name", "value"}, KeepsSparse: true}); strings.Count(got, `"name":`) != 2 {
			t.Errorf("%q with --columns: got %s, want both rows", file, got)
		}
		if got := readRows(strings.NewReader(file), Options{HeaderLine: 1}); !strings.Contains(got, `"ann":"bob"`) {
			t.Errorf("%q with --header-line: got %s, want the second row", file, got)
		}
	}
}

func TestHeadersThatNeedNoFlag(t *testing.T) {
	checkRows(t, []rowsCase{
		{"land,2025,2026-01\nChile,2000,2\nPeru,3,4\n", Options{}, `[{"land":"Chile","2025":"2000","2026-01":"2"}] [{"land":"Peru","2025":"3","2026-01":"4"}]`},
		{"name,2nd line,%,$\nann,x,y,z\n", Options{}, `[{"name":"ann","2nd line":"x","%":"y","$":"z"}]`},
		{"a,b\nx,y\na,b\nb,z\n", Options{}, `[{"a":"x","b":"y"}] [{"a":"b","b":"z"}]`},

		// A flag that names a column confirms the header.
		{"id,100\na,x\n", Options{Key: "id"}, `["a",{"id":"a","100":"x"}]`},
		{"id,100\na,x\n", Options{Omit: []string{"id"}}, `[{"100":"x"}]`},
	})
}

func TestColumnsNameAFileWithoutAHeader(t *testing.T) {
	named := Options{Columns: []string{"id", "name"}}
	resumed := named
	resumed.From = 2
	keyed := named
	keyed.Key = "code"
	const second = `[{"id":"2","name":"Bob"}]`
	const rows = `[{"id":"1","name":"Ann"}] ` + second
	checkRows(t, []rowsCase{
		{"1|Ann\n2|Bob\n", Options{}, "! line 1 starts with a number, so it looks like data; " + columnsAdvice},
		{"1|Ann\n2|Bob\n", named, rows},
		{"1|Ann|\n2|Bob|\n", named, rows},
		{"\ufeff1\tAnn\r\n\r\n2\tBob", named, rows},
		{"sep=;\n1;Ann\n2;Bob\n", named, rows},
		{"1,Ann\n2,Bob\n", resumed, second},
		{"1, \"Ann\"\n2, Bob\n", named, rows},
		{"1,\"Ann\"\n2, Bob\n", named, rows},
		{"1, Ann\n2,Bob\n", named, `[{"id":"1","name":" Ann"}] ` + second},
		// A first row with one cell is neither stored nor skipped without a flag.
		{"1,\n2,Bob\n", named, `! line 1, "1", may be a title; if it is a row, pass --keep-sparse; otherwise --resume 2 starts`},
		{"Staff\n2,Bob\n", named, `! line 1, "Staff", may be a title; if it is a row, add its other cells; otherwise --resume 2 starts`},
		{"1,\n2,Bob\n", Options{Columns: named.Columns, KeepsSparse: true}, `[{"id":"1","name":""}] ` + second},
		{"1,\n2,Bob\n", Options{Columns: named.Columns, NullIsEmpty: true}, `[{"id":"1"}] ` + second},
		{"1,\n2,Bob\n", resumed, second},
		{"Staff\n2,Bob\n", resumed, second},
		// No line is taken for a header, unless it has exactly the names.
		{"name,id\n2,Bob\n", named, `[{"id":"name","name":"id"}] ` + second},
		{"id,name\n2,Bob\n", named, second},

		{"1;Ann, Lee\n2;Bob, Roy\n", named, "! the delimiter may be ',' or ';'"},
		{"1;Ann;Oslo\n2;Bob;Lima\n", named, `! line 1: cell 3, "Oslo", has no name in --columns; name all columns`},
		{"1,Ann\n2\n3,Cy\n", named, "! line 2: too few cells: found 1, expected 2 as in --columns"},
		{"\"1\" a,Ann\n", named, `! line 1: extraneous or missing "`},
		{"1,Ann\n", keyed, `! no column "code" for --key; --columns has ["id" "name"]`},
		{`{"id":1}`, named, "! --delimiter, "},
	})
	if got := followAdvice(t, "7,Ann\n\nSource\n", named, "--last-line 1 --type 'id=number'"); got != `[{"id":7,"name":"Ann"}]` {
		t.Errorf("got %s, want the first row with a number", got)
	}
}

// Without a header, a file may begin with a cell that looks like JSON.
func TestFirstCellMayLookLikeJSON(t *testing.T) {
	const file = "[warn]\tdisk\n[info]\tstart\n"
	o := Options{Columns: []string{"level", "text"}}
	if got := readRows(strings.NewReader(file), o); !strings.Contains(got, "pass --format csv") {
		t.Errorf("got %s, want advice for --format", got)
	}
	o.Format = CSV
	checkRows(t, []rowsCase{{file, o, `[{"level":"[warn]","text":"disk"}] [{"level":"[info]","text":"start"}]`}})
}
