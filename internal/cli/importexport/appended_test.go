package importexport

import "testing"

// The import is refused if an appended file has its columns in another order.
func TestAppendedFileInAnotherOrder(t *testing.T) {
	const stop = "this row repeats the header in line 1 in another order"
	checkRows(t, []rowsCase{
		{"sku,price,qty\na,250,3\nsku,qty,price\nb,4,990\n", Options{}, "! line 3: " + stop},
		{"name,city\nann,Oslo\ncity,name\nRome,bob\n", Options{}, "! line 3: " + stop},
		{"name,city\n\ufeffCity,Name,\nRome,bob,\n", Options{}, "! line 2: " + stop},
		{",name,city\n,city,name\n0,Rome,bob\n", Options{}, "! line 2: " + stop},
		{"Users\nname,city\ncity,name\n", Options{HeaderLine: 2}, "! line 3: this row repeats the header in line 2"},

		// Short names are no excuse if one keeps its column, or a column has numbers.
		{"en,de,fr\nen,fr,de\n", Options{}, "! line 2: " + stop},
		{"id,to\nto,id\nann,7\n", Options{}, "! line 2: " + stop},

		// Resuming below that header does not help, unless a later one restores the order.
		{"name,city\ncity,name\nRome,bob\n", Options{From: 3}, "! line 2: " + stop},
		{"name,city\ncity,name\nRome,bob\nname,city\ncy,Bern\n", Options{From: 4}, `[{"name":"cy","city":"Bern"}]`},

		{"name,city\ncity,name\n", Options{HeaderLine: 1}, `[{"name":"city","city":"name"}]`},
		{"name,city\nName,City\n", Options{}, `[{"name":"Name","city":"City"}]`},
	})
}

// A row that has the header's names but could well be data is imported, with a warning.
func TestDataThatResemblesTheHeader(t *testing.T) {
	const warning = "line 3: the row has the header's names in another order, and would be imported as a row"
	checkNotes(t, Options{}, map[string]string{
		"en,de\nhouse,Haus\nde,en\n2026,2026\n":  warning,
		"en-US,pt-BR\nhouse,casa\npt-BR,en-US\n": warning,
		"left,right\nleft,left\nright,left\n":    warning,
	})
}
