package importexport

// This file recognizes a column of dates, and finds the flags that it needs.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/lazyregexp"
)

// sortableTime matches a date or a time of ISO 8601, which may stay text, since it sorts as it should.
var sortableTime = lazyregexp.New(`^\d{4}-\d\d-\d\d([Tt ]\d\d[:.][\d:.,]+ ?([Zz]|UTC|[-+][\d:]+)?)?$`)

// looksLikeDate leaves out what the type time reads, but other columns have too: versions, phone numbers and serial numbers.
func looksLikeDate(cell string) bool {
	w, err := splitTime(cell)
	if err != nil || isDigits(cell) {
		return false
	}
	day, _ := w.onlyDay()
	mayBeVersion := w.separator == '.' && w.shortYear && !w.hasClock && len(cell) < len("31.12.25")
	isUsualYear := (day.Year() >= 1800 && day.Year() < 2200) || day.Year() == 9999 // which databases write for "never"
	return isUsualYear && w.separator != ' ' && !mayBeVersion
}

// The parts of timeInWords.
const (
	numericDate = `\d{1,4}[-./年] ?\d\d?[-./月] ?\d{1,4}`
	namedDate   = `(?:\d\d?\.?[- ](?:de )?\pL{3,}\.?,?[- ](?:de )?|\pL{3,}\.? \d\d?,? )(?:19|20)\d\d`
	anyClock    = `(?:[01]?\d|2[0-4])(?:[:.h][0-5]\d|時| ?(?i:[ap]\.? ?m\b))`
)

// timeInWords matches a date after any weekday, and a time of day after a few more words, in any language.
var timeInWords = lazyregexp.New(`^(?:\pL+[.,]+ )?(?:(` + numericDate + `)|` + namedDate + `)\D{0,11}[^\d.]` + anyClock)

// isoStart matches what begins with a date of ISO 8601, and so sorts by that date.
var isoStart = lazyregexp.New(`^\d{4}-\d\d-\d\d`)

// beginsWithTime reports whether a cell begins with a date and a time of day, even if the type time can't read it.
func beginsWithTime(cell string) bool {
	start := cell[:min(len(cell), timeBytesMax)]
	if countDigits(start) < len("dmyyh") { // spares most text the pattern
		return false
	}
	m := timeInWords.FindStringSubmatch(start)
	return m != nil && (m[1] == "" || looksLikeDate(m[1])) && !isoStart.MatchString(cell)
}

func countDigits(text string) (n int) {
	for i := range len(text) {
		if isDigit(text[i]) {
			n++
		}
	}
	return n
}

func looksLikeTime(cell string) bool { return looksLikeDate(cell) || beginsWithTime(cell) }

func isUnsortableTime(cell string) bool {
	return looksLikeTime(cell) && !sortableTime.MatchString(cell)
}

// timeFlags collects what the cells of the type time need. Its strings are the first such cells.
type timeFlags struct {
	format *TimeFormat

	zoneless, shortYear string
	misordered          string // doesn't have the order that was given
	// evidence is kept by separator, since dates with another one may come from another program.
	evidence map[byte]*orderEvidence
}

// orderEvidence is what some dates show about their order.
type orderEvidence struct {
	orders    []string // those that all of them can have
	proof     string   // the latest date that ruled one out
	ambiguous string   // the first that has several meanings
}

// add notes a cell, unless no flag makes it readable.
func (tf *timeFlags) add(cell string) {
	w, err := splitTime(cell)
	if err != nil {
		return
	}
	if w.hasClock && !w.hasOffset && tf.format.Zone == nil {
		tf.zoneless = cmp.Or(tf.zoneless, cell)
	}
	if w.shortYear && tf.format.FirstYear == 0 {
		tf.shortYear = cmp.Or(tf.shortYear, cell)
	}
	switch {
	case w.separator == 0:
	case tf.format.Order == "":
		tf.addEvidence(cell, &w)
	case !slices.Contains(w.orders(), tf.format.Order):
		tf.misordered = cmp.Or(tf.misordered, cell)
	}
}

func (tf *timeFlags) addEvidence(cell string, w *writtenTime) {
	if tf.evidence == nil {
		tf.evidence = map[byte]*orderEvidence{}
	}
	orders := w.orders()
	e := tf.evidence[w.separator]
	if e == nil {
		e = &orderEvidence{orders: orders, proof: cell}
		tf.evidence[w.separator] = e
	}
	if shared := common(e.orders, orders); len(shared) < len(e.orders) {
		e.orders = shared
		e.proof = cell
	}
	if _, isOnly := w.onlyDay(); !isOnly {
		e.ambiguous = cmp.Or(e.ambiguous, cell)
	}
}

func common(a, b []string) []string {
	return matching(a, func(s string) bool { return slices.Contains(b, s) })
}

// adviseCells adds all that the given cells need.
func (f *TimeFormat) adviseCells(cells []string, a *advice) {
	flags := timeFlags{format: f}
	for _, cell := range cells {
		flags.add(cell)
	}
	flags.advise(a)
	check := newClockCheck(*f, a)
	for _, cell := range cells {
		check.add(cell)
	}
	check.advise(a)
}

// advise adds a flag only if the cells prove its value. The user must choose the others.
func (tf *timeFlags) advise(a *advice) {
	tf.adviseOrder(a)
	if tf.misordered != "" {
		a.explain("%.40q is not a date in the order %s; check --date-order", tf.misordered, tf.format.Order)
	}
	if tf.shortYear != "" {
		a.explain("%.40q has a year with two digits; %s", tf.shortYear, yearAdvice)
	}
	if tf.zoneless != "" {
		a.explain("%.40q has no offset; %s", tf.zoneless, zoneAdvice)
	}
}

func (tf *timeFlags) adviseOrder(a *advice) {
	orders := DateOrders[:] // those that the whole file can have
	var proofs []string
	var proven, unproven *orderEvidence
	for _, separator := range slices.Sorted(maps.Keys(tf.evidence)) {
		e := tf.evidence[separator]
		orders = common(orders, e.orders)
		proofs = append(proofs, e.proof)
		switch {
		case e.ambiguous == "":
		case len(e.orders) > 1 && (separator != namedMonth || slices.Contains(e.orders, OrderYMD)): // there, dmy and mdy agree
			unproven = e
		default:
			proven = e
		}
	}
	switch unclear := cmp.Or(unproven, proven); {
	case unclear == nil:
	case len(orders) == 0:
		a.explain("%.40q can be read in several ways, and the file has dates in several orders, such as %.40q; write them all in one order, or give them the type string",
			unclear.ambiguous, strings.Join(proofs, " and "))
	case unproven != nil:
		a.explain("%.40q can be read in several ways; %s", unproven.ambiguous, orderAdvice(unproven.orders))
	default:
		a.explain("%.40q can be read in several ways, but %.40q shows that the order is %s", proven.ambiguous, proven.proof, orders[0])
		a.addFlag("--date-order", orders[0])
	}
}
