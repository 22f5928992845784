package lint

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/luafsm"
)

// chunkScript returns a chunk of exec as a script, under a name that no deployed script can have.
func chunkScript(source string) command.Script {
	return command.Script{Name: command.ChunkName, Source: source}
}

// ChunkArguments is like Arguments, for a chunk of exec that calls the deployed scripts.
func ChunkArguments(source string, deployed []command.Script) []luafsm.Finding {
	all := append([]command.Script{chunkScript(source)}, deployed...)
	return slices.DeleteFunc(Arguments(all), func(f luafsm.Finding) bool { return f.File != command.ChunkName })
}

// ChunkWarnings returns all warnings about a valid chunk: those of ChunkArguments, and whether
// it ignores its own arguments or does nothing.
func ChunkWarnings(source string, hasArgs bool, deployed []command.Script) (warnings []string) {
	src, f := luafsm.Parse(chunkScript(source))
	if f != nil {
		return nil
	}
	if len(src.Chunk) == 0 {
		warnings = append(warnings, "the source has no statements; a comment runs to the end of its line, so were line breaks lost?")
	}
	if hasArgs && parses(strings.ReplaceAll(source, "...", "@")) { // as in CommentedFlag
		warnings = append(warnings, `the source doesn't use "...", so it ignores args`)
	}
	for _, f := range ChunkArguments(source, deployed) {
		warnings = append(warnings, fmt.Sprintf("%s:%d: %s", f.File, f.Line, f.Text))
	}
	return warnings
}

func parses(chunk string) bool {
	_, f := luafsm.Parse(chunkScript(chunk))
	return f == nil
}

// execFlag matches the flags of "syncsh exec" that prevent a change. To Lua, they start a comment.
var execFlag = regexp.MustCompile(`--(dry-run|read-only)\b`)

// CommentedFlag returns --dry-run or --read-only if it starts a comment in a valid chunk, and
// otherwise "".
func CommentedFlag(source string) string {
	// An @ is legal in a string or a comment, and nowhere else. So if putting one in a flag's
	// place breaks the syntax, that flag was what started the comment.
	if flag := execFlag.FindString(source); flag != "" && parses(source) && !parses(execFlag.ReplaceAllString(source, "@")) {
		return flag
	}
	return ""
}
