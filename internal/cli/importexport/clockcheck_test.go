package importexport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

func inBerlin() Options {
	return Options{Types: map[string]string{"at": typeTime}, Times: TimeFormat{Zone: mustZone("Europe/Berlin")}}
}

// winterRows has rows of CSV that exceed the sample.
var winterRows = strings.Repeat(strings.Repeat("x", 1000)+",2026-01-05 09:00\n", sampleBytes/1000)

// checkRefusal checks that nothing is read from a file, and that the error has each of the texts.
func checkRefusal(t *testing.T, file string, o Options, texts ...string) {
	t.Helper()
	got := readExactly(strings.NewReader(file), asFile(file, o))
	for _, text := range texts {
		if !strings.HasPrefix(got, "! nothing was imported") || !strings.Contains(got, text) {
			t.Errorf("%.60q: got %.600s, want a refusal with %q", file, got, text)
		}
	}
}

// checkEnd checks that a file is read without an error, and how its rows end.
func checkEnd(t *testing.T, file string, o Options, want string) {
	t.Helper()
	if got := readExactly(strings.NewReader(file), asFile(file, o)); !strings.HasSuffix(got, want) || strings.Contains(got, "! ") {
		t.Errorf("%.60q: got ...%s, want %s at the end", file, got[max(0, len(got)-400):], want)
	}
}

func TestRepeatedHourIsFoundBeforeTheFirstRow(t *testing.T) {
	const repeated = "2026-10-25 02:30"
	late := "a,at\n" + winterRows + "y," + repeated + "\n"
	for _, file := range []string{"a,at\ny," + repeated, late, `{"at":"2026-01-05"}` + "\n" + `{"at":"` + repeated + `"}`} {
		o := inBerlin()
		checkRefusal(t, file, o, `"`+repeated+`" occurs twice in Europe/Berlin`, "--repeated-hour, as first or second")
		o.Times.RepeatedHour = RepeatedFirst
		checkEnd(t, file, o, `"at":1792888200}]`)
		o.Times.RepeatedHour = RepeatedSecond
		checkEnd(t, file, o, `"at":1792891800}]`)
	}
	checkEnd(t, "a,at\ny,"+repeated+" +01:00", inBerlin(), `"at":1792891800}]`)

	// A pipe can't be read twice, so its import stops at that row, and resumes with the flag.
	line := strings.Count(late, "\n")
	got := readExactly(strings.NewReader(late), inBerlin())
	if _, stop, _ := strings.Cut(got, fmt.Sprintf("! line %d: ", line)); !strings.Contains(stop, "--repeated-hour") {
		t.Errorf("got ...%s, want an error about line %d that names the flag", got[len(got)-300:], line)
	}
	resumed := inBerlin()
	resumed.From = line
	resumed.Times.RepeatedHour = RepeatedFirst
	checkRows(t, []rowsCase{{late, resumed, `[{"a":"y","at":1792888200}]`}})

	shortened := inBerlin()
	shortened.LastLine = line - 1
	checkEnd(t, late, shortened, `"at":1767600000}]`)
}

// The first error finds both changes of the clocks, even if it has yet to advise the type and the order.
func TestFirstErrorFindsBothChangesOfTheClocks(t *testing.T) {
	o := inBerlin()
	o.Times.Zone = mustZone("America/New_York")
	texts := []string{`"11/01/2026 01:30" occurs twice`, `"03/08/2026 02:30" was skipped`, "--date-order mdy"}
	checkRefusal(t, `[{"at":"11/01/2026 01:30"},{"at":"03/08/2026 02:30"},{"at":"12/31/2026"}]`, o, texts...)
	o.Types = nil
	checkRefusal(t, "a,at\nx,11/01/2026 01:30\ny,03/08/2026 02:30\nz,12/31/2026\n", o, texts...)
}

func TestSpansOfHours(t *testing.T) {
	const question = "may be a span of hours, or a time with an offset; give spans the type string, or pass --ignore ambiguous-file"
	for _, cell := range []string{"13.03.2026 09:00-10:00", "2026-03-13 09:00-10:00", "13.03.2026 9:00-10", "13.03.2026 09:00:00-10:00:00", "13.03.2026 09:00-10:00 (Room A)"} {
		for _, file := range []string{"a,at\n" + winterRows + "y," + cell, `{"at":"` + cell + `"}`} {
			o := inBerlin()
			checkRefusal(t, file, o, question)
			o.Ignore = []diag.Code{diag.AmbiguousFile}
			checkEnd(t, file, o, `"at":1773428400}]`)
			checkEnd(t, file, Options{Types: map[string]string{"at": typeString}}, cell+`"}]`)
		}
	}
	zoneless := Options{Types: inBerlin().Types}
	checkRefusal(t, "a,at\nx,03/04/2026 22:00-06:00\n", zoneless, question, "--date-order")
	// An offset that no zone has shows that the rows above it are spans too.
	checkRefusal(t, "a,at\nx,2026-03-13 09:00:00-10:00\ny,2026-03-13 09:00:00-17:00\n", zoneless, "no zone has that offset")
}
