package lint

import (
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lua/signature"
)

// annotations reports problems in the annotations of the definitions, which editors and typed
// clients use. Only a strict object's annotations can fail a deploy.
func annotations(all []defined, scripts []command.Script) (out []diag.Diagnostic) {
	for _, f := range signature.Check(scripts, methodsAmong(all)) {
		out = append(out, diag.New(diag.BadAnnotation, "%s", f.Text).At(f.Script, f.Line, f.Col))
	}
	return out
}

func methodsAmong(all []defined) (methods []signature.Method) {
	for _, d := range all {
		if d.object == nil && !d.colon {
			continue
		}
		m := signature.Method{Name: d.name, Script: d.src.Name}
		if d.fn != nil {
			m.Line, m.Params = d.fn.Line(), d.params()
		}
		if d.object != nil && !d.special() {
			m.Kind, m.Strict = d.kind, d.object.strict()
		}
		methods = append(methods, m)
	}
	return methods
}
