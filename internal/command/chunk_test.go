package command

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/yuin/gopher-lua/ast"
	"github.com/yuin/gopher-lua/parse"

	"github.com/syncsh/syncsh/internal/test/effort"
)

// parsedCode is ChunkCode by way of Lua's parser. valid is false if the source is neither a list of
// expressions nor a block.
func parsedCode(source string) (code string, valid bool) {
	if block, err := parse.Parse(strings.NewReader("return "+source+"\n"), ChunkName); err == nil && len(block) == 1 && len(block[0].(*ast.ReturnStmt).Exprs) > 0 {
		return "return " + source, true
	}
	_, err := parse.Parse(strings.NewReader(source+"\n"), ChunkName)
	return source, err == nil
}

// ChunkCode agrees with the parser on random sequences of fragments, and never makes invalid source valid.
func TestChunkCodeAgreesWithTheParser(t *testing.T) {
	effort.Long(t)
	fragments := []string{
		"a", "a.b", "kv:get(1)", "f", "(a)", "[1]", "{x = 1}", "...", "nil", "1", ".5", "5.", "1e-3", "0xff", `"end)"`, `'\''`, "[[ ) ]]", "[=[ ]] ]=]",
		"+", "-", "..", "==", "~=", "<=", "and", "not", "#", ",", ";", "=", ".", ":", "(", ")", "\n", "-- ( x\n", "--[[ end ]]", "--[x\n",
		"local", "return", "break", "do", "end", "if a then", "while a do", "repeat", "until a", "function", "function()", "function g()",
		"function(x) if x then repeat until x else for i = 1, 2 do end end end",
	}
	random := rand.New(rand.NewPCG(1, 2))
	lists, blocks := 0, 0
	for range 40_000 {
		source := ""
		for range random.IntN(6) {
			source += fragments[random.IntN(len(fragments))] + " "[:min(random.IntN(4), 1)]
		}
		got := ChunkCode(source)
		want, valid := parsedCode(source)
		if _, gotValid := parsedCode(got); (valid && got != want) || (!valid && gotValid) {
			t.Fatalf("ChunkCode(%q) = %q, want %q", source, got, want)
		}
		if want != source {
			lists++
		} else if valid && source != "" {
			blocks++
		}
	}
	if lists < 500 || blocks < 500 {
		t.Errorf("only %d lists of expressions and %d blocks were tried", lists, blocks)
	}
}
