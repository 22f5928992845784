package lint

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/signature"
	"github.com/syncsh/syncsh/luafsm"
)

// Annotations reports problems in the scripts' annotations, which editors and typed clients
// use. Only a strict object's annotations can fail a deploy.
func Annotations(scripts []command.Script) []luafsm.Finding {
	return annotations(definitions(scripts))
}

func annotations(all []defined, scripts []command.Script) (out []luafsm.Finding) {
	var methods []signature.Method
	for _, d := range all {
		if d.object == nil && !d.colon {
			continue
		}
		m := signature.Method{Name: d.name, Script: d.src.Name}
		if d.fn != nil {
			m.Line, m.Params = d.fn.Line(), d.params()
		}
		if d.object != nil && !d.special() {
			m.Kind, m.Strict = d.kind, d.object.has("strict")
		}
		methods = append(methods, m)
	}
	for _, f := range signature.Check(scripts, methods) {
		out = append(out, luafsm.Finding{File: f.Script, Line: f.Line, Col: f.Col, Text: f.Text})
	}
	return out[:min(len(out), findingsMax)]
}
