package signature

import (
	"strings"

	"github.com/syncsh/syncsh/internal/command"
)

// nonBreaking has the non-breaking spaces, which come with text that is pasted from a web page: the
// usual one, the figure space and the narrow one.
const nonBreaking = "\u00a0\u2007\u202f"

// PlainScripts returns scripts whose annotations have ordinary spaces in place of non-breaking ones.
// It does not modify its argument.
func PlainScripts(scripts []command.Script) []command.Script {
	plain := make([]command.Script, len(scripts))
	for i, s := range scripts {
		plain[i] = command.Script{Name: s.Name, Source: plainLines(s.Source, "--")}
	}
	return plain
}

// PlainDoc is like PlainScripts, for a doc comment without its dashes.
func PlainDoc(doc string) string { return plainLines(doc, "") }

// plainLines replaces the non-breaking spaces in the lines that have an annotation after the prefix.
func plainLines(text, prefix string) string {
	if !hasNonBreaking(text) {
		return text
	}
	var plain strings.Builder
	for text != "" {
		end := strings.IndexAny(text, "\r\n") + 1
		if end == 0 {
			end = len(text)
		}
		line := text[:end]
		text = text[end:]
		rest, isComment := strings.CutPrefix(strings.TrimLeft(line, " \t\ufeff"), prefix)
		rest = strings.TrimLeft(rest, "- \t"+nonBreaking)
		if isComment && (strings.HasPrefix(rest, "@") || strings.HasPrefix(rest, "|")) {
			line = plainAnnotation(line)
		}
		plain.WriteString(line)
	}
	return plain.String()
}

// hasNonBreaking is many times faster than strings.ContainsAny, which decodes all of the text.
func hasNonBreaking(text string) bool {
	for _, space := range nonBreaking {
		if strings.ContainsRune(text, space) {
			return true
		}
	}
	return false
}

// plainAnnotation replaces non-breaking spaces, except in quotes: a literal type means exactly its text.
func plainAnnotation(line string) string {
	var plain strings.Builder
	for line != "" {
		unquoted := strings.IndexAny(line, `"'`)
		if unquoted < 0 {
			unquoted = len(line)
		}
		plain.WriteString(plainSpaces.Replace(line[:unquoted]))
		line = line[unquoted:]
		quoted := len(line)
		if line != "" {
			if length := strings.IndexByte(line[1:], line[0]); length >= 0 {
				quoted = length + 2
			}
		}
		plain.WriteString(line[:quoted])
		line = line[quoted:]
	}
	return plain.String()
}

var plainSpaces = strings.NewReplacer("\u00a0", " ", "\u2007", " ", "\u202f", " ")
