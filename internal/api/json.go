package api

import (
	"encoding/json"
	"io"
	"time"

	"github.com/syncsh/syncsh/internal/command"
)

// WriteJSON writes a Go value as JSON on one line.
func WriteJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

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
}

// ScriptList returns the deployed scripts in d.
func ScriptList(d *command.Description) []ScriptEntry {
	out := []ScriptEntry{}
	for _, sc := range d.Scripts {
		e := ScriptEntry{Name: sc.Name, Bytes: len(sc.Source), Objects: []ObjectEntry{}, Hash: sc.Hash()}
		for _, o := range d.Objects {
			if o.Script == sc.Name {
				e.Objects = append(e.Objects, ObjectEntry{o.Name, o.Version, o.MethodNames()})
			}
		}
		out = append(out, e)
	}
	return out
}
