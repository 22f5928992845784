package importexport

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/diag"
)

func TestAmounts(t *testing.T) {
	const refused = `! line 2: column "n": `
	for _, c := range []struct{ cell, decimal, amount, cents string }{
		{" $1,234.50 ", ".", "1234.5", "123450"},
		{"($4,533.75)", ".", "-4533.75", "-453375"},
		{"$(0.07)", ".", "-0.07", "-7"},
		{"-$19.99", ".", "-19.99", "-1999"},
		{"US$ -1.15", ".", "-1.15", "-115"},
		{"$-", ".", "0", "0"},
		{"(0.00)", ".", "0", "0"},
		{"\u22121.250,00\u00a0€", ",", "-1250", "-125000"},
		{"(4,35 €)", ",", "-4.35", "-435"},
		{"5%", ".", "5", "500"},
		{"89,162.28 SEK", ".", "89162.28", "8916228"},
		{"CHF -1'250.05", ".", "-1250.05", "-125005"},
		{"(7.50 USD)", ".", "-7.5", "-750"},
		{"950,00-", ",", "-950", "-95000"},
		{"1.200,50- EUR", ",", "-1200.5", "-120050"},
		{"1,50 €\u2212", ",", "-1.5", "-150"},
		{"950,-", ",", refused, refused}, // which is 950,00
		{"-5-", ".", refused, refused},
		{"(5-)", ".", refused, refused},
		{"5- €-", ".", refused, refused},
		{"$--", ".", refused, refused},
		{"120 GSM", ".", refused, refused},
		{"5 sek", ".", refused, refused},
		{"$5 USD", ".", refused, refused},
		{"$0.125", ".", "0.125", refused},
		{"99999999999999", ".", "99999999999999", refused},
		{"$1234567890123.456", ".", refused, refused},
		{"$1,23.00", ".", refused, refused},
		{"9,90 €", ".", refused, refused},
		{"($5", ".", refused, refused},
		{"-(5)", ".", refused, refused},
		{"$5%", ".", refused, refused},
		{"$5k", ".", refused, refused},
		{"-", ".", refused, refused},
	} {
		for typ, want := range map[string]string{typeAmount: c.amount, typeCents: c.cents} {
			if want != refused {
				want = `[{"a":"x","n":` + want + "}]"
			}
			o := withParams("row {n: number}")
			o.Types = map[string]string{"n": typ}
			o.Decimal = c.decimal
			checkRows(t, []rowsCase{{"a;n\nx;" + c.cell, o, want}})
		}
	}
}

// A file with commas has decimal points, but 1.500 € may still be 1500.
func TestMoneyWithThreeDecimalsNeedsTheSeparator(t *testing.T) {
	amounts := Options{Types: map[string]string{"n": typeAmount}}
	withComma := amounts
	withComma.Decimal = ","
	checkRows(t, []rowsCase{
		{"a,n\nx,1.500 €\n", amounts, `! nothing was imported, because "1.500" can be read in two ways`},
		{`{"n":"1.500 €"}`, amounts, `! line 1: field "n": "1.500 €" may have a decimal or a thousands separator`},
		{"a,n\nx,1.500 €\n", withComma, `[{"a":"x","n":1500}]`},
		{"a,n\nx,1.125%\n", amounts, `[{"a":"x","n":1.125}]`},
		{"a,n\nx,$0.125\n", amounts, `[{"a":"x","n":0.125}]`},
	})
}

func TestCentsAreExact(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	c := column{typ: typeCents, decimal: ".", unit: new(columnUnit)}
	for range 5000 {
		want := random.Int64N(1e15) >> random.IntN(50)
		cell := fmt.Sprintf("$%d.%02d", want/100, want%100)
		if got, err := c.amount(cell); got != float64(want) || err != nil {
			t.Fatalf("%s: got %f and %v, want %d", cell, got, err, want)
		}
	}
}

// A column has one unit, even across a resume. Zero needs none.
func TestAmountsHaveOneUnit(t *testing.T) {
	cents := Options{Types: map[string]string{"n": typeCents}}
	resumed := cents
	resumed.From = 3
	resumed.Ignore = []diag.Code{diag.RepeatedKey}
	const other = `"n": "€2" has the unit "€", but earlier cells have "$"`
	checkRows(t, []rowsCase{
		{"n\n0\n$1\n€2\n", cents, `[{"n":0}] [{"n":100}] ! line 4: column ` + other},
		{"n\n$1\n€2\n", resumed, "! line 3: column " + other},
		{`{"n":"$1"}` + "\n\n" + `{"n":"€2"}`, resumed, "! line 3: field " + other},
		{`{"n":1.15}` + "\n" + `{"n":"(2)"}`, cents, `[{"n":115}] [{"n":-200}]`},
	})
}

// A bank's amounts are not stored as text, in which they would sort wrongly. Codes and sizes still are.
func TestAdviceOnAmounts(t *testing.T) {
	const rows = `[{"a":"x","n":-950}] [{"a":"y","n":1200.5}]`
	for file, flags := range map[string]string{
		"a;n\nx;950,00-\ny;1.200,50\n":         "--type 'n=amount' --decimal ,",
		"a;n\nx;950.00-\ny;1200.50\n":          "--type 'n=amount'",
		"a;n\nx;-950.00 SEK\ny;1,200.50 SEK\n": "--type 'n=amount' --decimal .",
		"a;n\nx;EUR -950\ny;EUR 1200.50\n":     "--type 'n=amount'",
	} {
		if got := followAdvice(t, file, Options{}, flags); got != rows {
			t.Errorf("%q: got %s, want %s", file, got, rows)
		}
	}
	followAdvice(t, "a;n\nx;5 SEK\ny;5 NOK\n", Options{}, "--type 'n=string'")
	const codes = "flight,course,ticket,paper,age\nSAS 1234,CAD101,PEN-7,120 GSM,18-24\nKLM 987,CAD102,PEN-8,250 GSM,65-\n"
	if got := readExactly(strings.NewReader(codes), Options{}); strings.Contains(got, "! ") {
		t.Errorf("got %s, want rows of text", got)
	}
}
