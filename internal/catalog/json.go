package catalog

import (
	"cmp"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// ScriptEntry is a deployed script as `syncsh scripts --json` prints it.
type ScriptEntry struct {
	Name    string        `json:"name"`
	Bytes   int           `json:"bytes"`
	Objects []ObjectEntry `json:"objects"`
	Hash    string        `json:"sha256"`

	// The script's last deploy, if known.
	Index uint64    `json:"index,omitempty"`
	Time  time.Time `json:"time,omitzero"`
	By    string    `json:"by,omitempty"`
}

// ObjectEntry describes an object that a script defines.
type ObjectEntry struct {
	Name    string   `json:"name"`
	Version int      `json:"version"`
	Methods []string `json:"methods"`
	Strict  *bool    `json:"strict,omitempty"` // nil if it is not known
}

// ScriptList returns the deployed scripts in d, which follow the given rules.
func ScriptList(d *command.Description, rules []command.Rules) []ScriptEntry {
	strict := map[string]*bool{} // by prototype
	for _, r := range rules {
		for _, p := range r.Prototypes {
			strict[p.Object] = &p.Strict
		}
	}
	objects := map[string][]ObjectEntry{} // by script
	methods := map[string][]string{}      // by prototype, whose instances share them
	for _, o := range d.Objects {
		prototype := cmp.Or(o.Prototype, o.Name)
		if methods[prototype] == nil {
			methods[prototype] = o.MethodNames()
		}
		objects[o.Script] = append(objects[o.Script], ObjectEntry{o.Name, o.Version, methods[prototype], strict[prototype]})
	}
	out := []ScriptEntry{}
	for _, sc := range d.Scripts {
		out = append(out, ScriptEntry{Name: sc.Name, Bytes: len(sc.Source), Objects: append([]ObjectEntry{}, objects[sc.Name]...), Hash: sc.Hash()})
	}
	return out
}
