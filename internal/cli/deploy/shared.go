package deploy

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/diag"
	"github.com/syncsh/syncsh/internal/lint"
	"github.com/syncsh/syncsh/scripts"
)

// SharedModules returns a risk for each module that the project would change, although a script of another project
// requires it. A cluster has one module of each name, and only the files show which scripts belong together.
// The project must come from For.
func (p Project) SharedModules(ctx context.Context, c Describer) ([]diag.Diagnostic, error) {
	modules := slices.DeleteFunc(slices.Clone(p.Scripts), func(s command.Script) bool {
		_, builtIn := scripts.Module(strings.TrimSuffix(s.Name, ".lua"))
		return builtIn || !p.modules.isModule(s)
	})
	if len(modules) == 0 {
		return nil, nil
	}
	d, err := c.Describe(ctx)
	if err != nil {
		return nil, err
	}
	var found diag.Collector
	for _, module := range modules {
		if old, deployed := Deployed(&d, module.Name); !deployed || old == module {
			continue
		}
		if others := p.foreignUsers(&d, module.Name); len(others) > 0 {
			found.Honour(module.Name, module.Source)
			found.Add(diag.New(diag.SharedModule, "this replaces a module that scripts outside this project require: %s; rename the module",
				strings.Join(others, ", ")).At(module.Name, 1, 1))
		}
	}
	return found.List(), nil
}

// foreignUsers returns the deployed scripts that define objects and require a module, but that have no file in the project.
func (p Project) foreignUsers(d *command.Description, module string) (names []string) {
	users := command.Requirers(d.Scripts, func(s command.Script) (required []string) {
		for _, r := range lint.Requires(s) {
			required = append(required, r.Module+".lua")
		}
		return required
	}, module)
	dirs := p.directories()
	for _, s := range d.Scripts {
		hasFile := func(dir string) bool {
			return isRegular(filepath.Join(dir, s.Name)) || isRegular(ModuleFile(dir, strings.TrimSuffix(s.Name, ".lua")))
		}
		if users[s.Name] && !OnlyModule(s) && !slices.Contains(ScriptNames(p.Scripts), s.Name) && !slices.ContainsFunc(dirs, hasFile) {
			names = append(names, s.Name)
		}
	}
	return names
}

// directories returns those from which the project's modules are read. For the module lib/money.lua, that is the parent of lib.
func (p Project) directories() (dirs []string) {
	for i, file := range p.Files {
		dir := filepath.Dir(file)
		deeper := strings.Count(p.Scripts[i].Name, ".") - strings.Count(filepath.Base(file), ".")
		if filepath.Base(file) == packageFile && !strings.HasSuffix("."+p.Scripts[i].Name, "."+packageFile) {
			deeper++
		}
		for range deeper {
			dir = filepath.Join(dir, "..")
		}
		dirs = append(dirs, dir)
	}
	return dirs
}

// RefuseRisks returns the error with which the leader would stop a deploy of scripts that has some risks, or nil.
func RefuseRisks(policy diag.Policy, given []command.Script, risks []diag.Diagnostic) error {
	if refusal := policy.Refusal(diag.Deploy, risks); refusal != "" {
		return &Error{&command.Error{Code: command.CodeBadArgument, Message: refusal}, given}
	}
	return nil
}
