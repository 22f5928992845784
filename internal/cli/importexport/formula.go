package importexport

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Values of Options.Apostrophes.
const (
	ApostrophesKeep  = "keep"
	ApostrophesStrip = "strip"
)

// needsApostrophe reports whether an export must put an apostrophe before text, so that a
// spreadsheet does not run it as a formula. It accounts for spreadsheets that trim leading
// spaces or accept full-width signs. Text that already has such an apostrophe gets another,
// so that removing one always restores the original.
func needsApostrophe(text string) bool {
	text = strings.TrimLeft(text, "'")
	first, _ := utf8.DecodeRuneInString(strings.TrimLeftFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }))
	return strings.ContainsRune("=+-@＝＋－＠", first) || strings.IndexAny(text, "\t\r\n") == 0
}

// hasApostrophe reports whether a cell starts with an apostrophe that an export may have
// added.
func hasApostrophe(cell string) bool { return strings.HasPrefix(cell, "'") && needsApostrophe(cell) }
