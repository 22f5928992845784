package repl

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/deploy"
	"github.com/syncsh/syncsh/internal/cli/shell"
	"github.com/syncsh/syncsh/internal/command"
)

const (
	// deployLine ends a script that is typed line by line.
	deployLine = ".deploy"
	// newScript is what .edit takes for a script that is not there yet.
	newScript = "new"
	// template is what .edit new begins with.
	template = `--- What it is for: ?stock shows this line.
local Stock = object "stock"

-- The state, when the object comes into being.
function Stock:init()
  self.items = {}
end

--- Puts n pieces of an item into the stock (default 1). Returns how many there are.
function Stock.replicated:add(item, n)       -- changes state: goes through the log
  self.items[item] = (self.items[item] or 0) + (n or 1)
  return self.items[item]
end

--- Returns how many pieces of an item there are.
function Stock.query:left(item)              -- only reads
  return self.items[item] or 0
end
`
)

// definition finds the name of the first object that a script defines.
var definition = regexp.MustCompile(`\bobject\s*\(?\s*["']([A-Za-z0-9_]+)["']`)

// scriptName is the name for a script that has no file: that of the script which defines
// its first object now, else that of the object.
func (c *Console) scriptName(source string) string {
	m := definition.FindStringSubmatch(source)
	if m == nil {
		return newScript + ".lua"
	}
	if o, ok := c.Session.Object(m[1]); ok && o.Script != "" {
		return o.Script
	}
	return m[1] + ".lua"
}

// deployTyped deploys a script that was typed or pasted.
func (c *Console) deployTyped(ctx context.Context, source string) error {
	if err := c.Session.Refresh(ctx); err != nil {
		return err
	}
	return c.deploy(ctx, []command.Script{{Name: c.scriptName(source), Source: source + "\n"}})
}

func dotLoad(ctx context.Context, c *Console, arg string) error {
	if arg == "" {
		return &shell.UsageError{Text: ".load needs a file"}
	}
	read, err := deploy.ReadScripts([]string{arg})
	if err != nil {
		return &shell.LuaError{Text: err.Error()}
	}
	if s := read[0]; !deploy.DefinesObjects(s.Source) {
		return c.Session.Run(ctx, s.Name, s.Source, nil)
	}
	c.CameFrom(arg)
	return c.deploy(ctx, read)
}

// CameFrom remembers the file of a script, which .edit then writes too. One of the library
// has none.
func (c *Console) CameFrom(file string) {
	if whole, err := filepath.Abs(file); err == nil && isFile(whole) {
		c.files[filepath.Base(file)] = whole
	}
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

func (c *Console) deploy(ctx context.Context, scripts []command.Script) error {
	warnings := deploy.Warnings(ctx, c.node, scripts)
	for _, line := range warnings {
		fmt.Fprintln(c.err, line)
	}
	lines, err := deploy.Run(ctx, c.node, scripts)
	if err != nil {
		return err
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(warnings, line) })
	lines = append(lines, "deployed "+strings.Join(deploy.ScriptNames(scripts), ", "))
	fmt.Fprintln(c.out, strings.Join(lines, "\n"))
	return c.Session.Refresh(ctx)
}

func dotEdit(ctx context.Context, c *Console, arg string) error {
	if err := c.Session.Refresh(ctx, arg); err != nil {
		return err
	}
	script := command.Script{Name: newScript}
	var err error
	if arg != newScript {
		script, err = deploy.ScriptOf(c.Session.Description(), arg)
	}
	if err != nil {
		return err
	}
	source := script.Source
	if source == "" {
		source = template
	}
	if refused, ok := c.refused[script.Name]; ok {
		source = refused
	}
	edited, err := edit(strings.TrimSuffix(filepath.Base(script.Name), ".lua")+".lua", []byte(source))
	if err != nil {
		return err
	}
	if string(edited) == script.Source || script.Source == "" && string(edited) == template {
		delete(c.refused, script.Name)
		fmt.Fprintln(c.out, "not changed")
		return nil
	}
	// What was written is kept if it has an error, or no node answers.
	c.refused[script.Name] = string(edited)
	name := script.Name
	if script.Source == "" {
		name = c.scriptName(string(edited))
	}
	if err := c.deploy(ctx, []command.Script{{Name: name, Source: string(edited)}}); err != nil {
		fmt.Fprintf(c.err, "not deployed; %s opens it as you left it\n", strings.TrimSpace(".edit "+arg))
		return err
	}
	delete(c.refused, script.Name)
	return c.writeBack(script, edited)
}

// edit opens a text in the editor, as a file of that name. If the editor fails, what it
// wrote stays where it is, with the files that it keeps beside it.
func edit(name string, text []byte) (edited []byte, err error) {
	dir, err := os.MkdirTemp("", "syncsh-edit-")
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, name)
	if err = os.WriteFile(file, text, 0o600); err != nil {
		os.RemoveAll(dir) //nolint:errcheck // the first error says more
		return nil, err
	}
	failed := runTool("EDITOR", "vi", os.Stdin, file)
	edited, err = os.ReadFile(file)
	if files, _ := os.ReadDir(dir); failed != nil && (len(files) > 1 || !bytes.Equal(edited, text)) {
		return nil, fmt.Errorf("%w; nothing was deployed; what was written is in %s", failed, file)
	}
	os.RemoveAll(dir) //nolint:errcheck // it is that of temporary files
	if failed != nil {
		err = fmt.Errorf("%w; nothing was deployed", failed)
	}
	return edited, err
}

// writeBack writes an edited script to the file that it came from, unless others have
// changed that meanwhile.
func (c *Console) writeBack(script command.Script, edited []byte) error {
	file, ok := c.files[script.Name]
	if !ok {
		return nil
	}
	if there, err := os.ReadFile(file); err != nil || string(there) != script.Source {
		fmt.Fprintf(c.err, "%s is not what was deployed before: it stays as it is\n", file)
		return nil
	}
	if err := os.WriteFile(file, edited, 0o644); err != nil { // a new file would have these rights; this one keeps its own
		return &shell.LuaError{Text: err.Error()}
	}
	fmt.Fprintln(c.out, "written to "+file)
	return nil
}

func dotDrop(ctx context.Context, c *Console, name string) error {
	if name == "" {
		return &shell.UsageError{Text: ".drop needs the name of an object; its state is gone then"}
	}
	if err := c.node.Drop(ctx, name); err != nil {
		return err
	}
	fmt.Fprintln(c.out, "dropped "+name)
	return c.Session.Refresh(ctx)
}
