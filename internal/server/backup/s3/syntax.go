package s3

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// The AWS CLI reads its files with Python's configparser. General INI libraries differ from
// that in ways that select the wrong credentials: they let [shop.prod] inherit from [shop],
// and cut a secret at "#".
//
// parseSections also tolerates some mistakes that the CLI rejects or can't use, because
// earlier releases did: a byte order mark, repeated sections and settings (the last wins),
// uneven indentation, quoted values, and comments after a value.

// settings holds one section. A nested setting has a name such as "s3.endpoint_url".
type settings map[string]string

var (
	sectionLine     = regexp.MustCompile(`^\[(.+)\]`)
	settingLine     = regexp.MustCompile(`^([^=:]+?)\s*[=:]\s*(.*)$`)
	trailingComment = regexp.MustCompile(`\s+[#;].*`)
	lineEnd         = regexp.MustCompile(`\r\n?|\n`)
)

// parseSections parses a file. sectionName maps the text between brackets to a key of the
// result. Errors never quote a line, because it may contain a secret.
func parseSections(text string, sectionName func(header string) string) (map[string]settings, error) {
	if strings.Contains(text, "\x00") {
		return nil, errors.New("it looks like UTF-16; save it as UTF-8")
	}
	sections := map[string]settings{}
	var section settings
	var name string    // the section's latest top-level setting
	var nameIndent int // its indentation; lines that are indented further belong to it
	for i, line := range lineEnd.Split(strings.TrimPrefix(text, "\ufeff"), -1) {
		indent := len(line) - len(strings.TrimLeftFunc(line, unicode.IsSpace))
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		header, setting := sectionLine.FindStringSubmatch(line), settingLine.FindStringSubmatch(line)
		switch inner := name != "" && indent > nameIndent && header == nil; {
		case inner && (setting == nil || name == "credential_process"):
			section[name] += "\n" + line
		case inner && section[name] == "":
			section[name+"."+setting[1]] = cleanValue(setting[1], setting[2])
		case header != nil:
			key := sectionName(header[1])
			if sections[key] == nil {
				sections[key] = settings{}
			}
			section, name = sections[key], ""
		case section == nil:
			return nil, fmt.Errorf("line %d comes before the first [section]", i+1)
		case setting == nil:
			return nil, fmt.Errorf("line %d is neither a [section] nor NAME = VALUE", i+1)
		default:
			name, nameIndent = strings.ToLower(setting[1]), indent
			section[name] = cleanValue(name, setting[2])
		}
	}
	for name, value := range sections["DEFAULT"] { // configparser passes these on to every section
		for _, section := range sections {
			if _, set := section[name]; !set {
				section[name] = value
			}
		}
	}
	return sections, nil
}

// cleanValue removes a trailing comment and surrounding quotes, unless they could be part of
// the value.
func cleanValue(name, value string) string {
	if name == "credential_process" {
		return value
	}
	if name != "aws_secret_access_key" {
		value = trailingComment.ReplaceAllString(value, "")
	}
	if n := len(value); n >= 2 && (value[0] == '"' || value[0] == '\'') && strings.IndexByte(value[1:], value[0]) == n-2 {
		return value[1 : n-1]
	}
	return value
}

// splitWords splits text at unquoted spaces, and expands nothing. With posix, it follows the
// shell's rules for quotes and backslashes. Otherwise it suits Windows paths: only double
// quotes group words, and a backslash escapes nothing else.
func splitWords(text string, posix bool) (words []string, err error) {
	var word []byte // nil between words
	var quote byte  // the open quote, if any
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\' && i+1 < len(text) && escapes(text[i+1], quote, posix):
			i++
			word = append(word, text[i])
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || (c == '\'' && posix)):
			quote = c
			if word == nil {
				word = []byte{}
			}
		case quote == 0 && strings.IndexByte(" \t\r\n", c) >= 0:
			if word != nil {
				words, word = append(words, string(word)), nil
			}
		default:
			word = append(word, c)
		}
	}
	if quote != 0 {
		return nil, errors.New("a closing quote is missing")
	}
	if word != nil {
		words = append(words, string(word))
	}
	return words, nil
}

// escapes reports whether a backslash escapes the next byte, within the given quote.
func escapes(next, quote byte, posix bool) bool {
	switch {
	case !posix:
		return next == '"'
	case quote == '"':
		return next == '"' || next == '\\'
	}
	return quote == 0
}
