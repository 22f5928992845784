package generate

import (
	"embed"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// The runtimes are modules, for their readers and for linters. A client gets them as one file.
//
//go:embed python/*.py typescript/*.ts
var sources embed.FS

// The runtimes' modules, in dependency order.
const (
	pythonModules     = "values threads link lane dispatcher watch tree mirror cluster localnode"
	typescriptModules = "values time nodes lane dispatcher watch tree mirror cluster localnode"
)

var (
	pyImport = regexp.MustCompile(`(?m)^(import \S+|from \S+ import .*)\n`)
	pyHeader = regexp.MustCompile(`^"""(.*)"""\n+`)
	tsImport = regexp.MustCompile(`(?m)^(import .*|/\* eslint-.*)\n`)
	// tsInternal matches exports meant only for other modules: functions and _names.
	tsInternal = regexp.MustCompile(`(?m)^export (function |\w+ _)`)
)

func source(name string) string {
	text, err := sources.ReadFile(name)
	if err != nil {
		panic("generate: " + err.Error())
	}
	return string(text)
}

// joinPython concatenates modules, moving their standard library imports to the top.
func joinPython(modules string) string {
	imports, body := map[string]bool{"from typing import Literal, TypedDict\n": true}, "" // for the generated types
	for name := range strings.FieldsSeq(modules) {
		text := source("python/" + name + ".py")
		for _, line := range pyImport.FindAllString(text, -1) {
			imports[line] = true
		}
		body += "\n\n" + pyHeader.ReplaceAllString(pyImport.ReplaceAllString(text, ""), "# $1\n\n")
	}
	maps.DeleteFunc(imports, func(line string, _ bool) bool { return strings.HasPrefix(line, "from .") })
	return strings.Join(slices.Sorted(maps.Keys(imports)), "") + body // __future__ sorts first
}

// joinTypeScript concatenates modules, dropping their imports and internal exports.
func joinTypeScript(modules string) string {
	body := ""
	for name := range strings.FieldsSeq(modules) {
		body += "\n" + tsInternal.ReplaceAllString(tsImport.ReplaceAllString(source("typescript/"+name+".ts"), ""), "$1")
	}
	return body
}
