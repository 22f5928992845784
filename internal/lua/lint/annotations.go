package lint

import (
	"github.com/yuin/gopher-lua/ast"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Annotations reports problems in the scripts' type annotations, which editors and typed
// clients use. Only a strict object's annotations can fail a deploy.
func Annotations(scripts []command.Script) (out []luafsm.Finding) {
	types := signature.ReadTypes(scripts)
	for _, s := range scripts {
		src, f := luafsm.Parse(s)
		if f != nil {
			continue // Check reports scripts that fail to parse
		}
		methods := map[int][]string{}
		for _, stmt := range src.Chunk {
			if def, ok := stmt.(*ast.FuncDefStmt); ok && def.Name.Method != "" {
				params := def.Func.ParList.Names
				if def.Func.ParList.HasVargs {
					params = append(params[:len(params):len(params)], "...")
				}
				methods[def.Line()] = params
			}
		}
		for _, f := range signature.Check(s.Source, types, methods) {
			out = append(out, luafsm.Finding{File: s.Name, Line: f.Line, Col: f.Col, Text: f.Text})
		}
	}
	return out[:min(len(out), findingsMax)]
}
