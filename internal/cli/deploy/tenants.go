package deploy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/lua/lint"
	"github.com/syncsh/syncsh/internal/wire"
)

// A directory's file of instances may be the one that production has, a stale copy of it, or one for
// development that only shares its name. So unless it is named, it may add instances and do nothing else.

// An instanceFile is a file of instances that a directory stands for, and that a deploy would change.
type instanceFile struct {
	path      string
	script    command.Script
	instances map[string]string // their prototypes, by name
}

// An executor is a cluster that also knows its earlier deploys.
type executor interface {
	Exec(ctx context.Context, op wire.Op, mode wire.Mode, payload []byte) (command.Result, error)
}

// unsafeFiles returns, by path, why files of instances in the project's directories must be left out.
func (p Project) unsafeFiles(ctx context.Context, c Describer, d *command.Description) (map[string]string, error) {
	reasons := map[string]string{}
	var files []instanceFile
	for _, found := range p.inferred() {
		script := p.Scripts[slices.Index(p.Files, found.path)]
		if slices.Contains(d.Scripts, script) {
			continue
		}
		instances, err := instancesOf(script, p.Scripts, d)
		if err != nil {
			if found.kind != lint.Instances { // otherwise the deploy reports the same error
				reasons[found.path] = "its instances can't be determined"
			}
			continue
		}
		f := instanceFile{found.path, script, instances}
		former, err := f.formerInstances(ctx, c, d)
		if err != nil {
			return nil, err
		}
		if len(former) > 0 {
			reasons[f.path] = "it would bring back " + someOf(former) + ", which a later version took out"
			continue
		}
		files = append(files, f)
	}
	// Leaving out one file can affect another, if an instance moves between them.
	for known := -1; known < len(reasons); {
		known = len(reasons)
		planned := p.declarations(files, reasons)
		for _, f := range files {
			if reason := f.conflict(d, planned); reason != "" && reasons[f.path] == "" {
				reasons[f.path] = reason
			}
		}
	}
	return reasons, nil
}

// inferred returns the project's files of instances that were included beside a directory's scripts.
func (p Project) inferred() (files []luaFile) {
	for _, path := range p.Paths {
		found, _ := luaFiles(path) // none if it is not a directory
		best := highestRank(found)
		for _, f := range found {
			if f.rank() != best && slices.Contains(p.Files, f.path) && !slices.Contains(p.Paths, f.path) && !lint.DefinesObjects(f.source) {
				files = append(files, f)
			}
		}
	}
	return files
}

// declarations returns the objects and instances of each script that is still to be deployed, by its name.
func (p Project) declarations(files []instanceFile, leftOut map[string]string) map[string]map[string]bool {
	declared := map[string]map[string]bool{}
	for _, s := range p.Scripts {
		words, _ := lint.WordsOf(s.Source) // the deploy reports a syntax error
		maps.Copy(words.Objects, words.Instances)
		declared[s.Name] = words.Objects
	}
	for _, f := range files {
		for name := range f.instances {
			declared[f.script.Name][name] = true
		}
	}
	for path := range leftOut {
		delete(declared, filepath.Base(path))
	}
	return declared
}

// conflict returns what a deploy of f would do to the cluster's objects other than add some, or "".
func (f instanceFile) conflict(d *command.Description, planned map[string]map[string]bool) string {
	declared := map[string]bool{}
	for _, names := range planned {
		maps.Copy(declared, names)
	}
	literal := map[string]map[string]bool{} // the instances in each deployed source
	for _, s := range d.Scripts {
		words, _ := lint.WordsOf(s.Source)
		literal[s.Name] = words.Instances
	}
	var lacking, colliding []string
	for _, o := range d.Objects {
		prototype, listed := f.instances[o.Name]
		definition, _ := d.Object(o.Prototype)
		created := o.Script == definition.Script && !literal[o.Script][o.Name] // by a client
		movesHere := planned[o.Script] != nil && !planned[o.Script][o.Name] && !created
		switch {
		case !listed && o.Script == f.script.Name && !declared[o.Name]:
			lacking = append(lacking, o.Name)
		case listed && (prototype != o.Prototype || o.Script != f.script.Name && !movesHere):
			colliding = append(colliding, o.Name)
		}
	}
	switch {
	case len(lacking) > 0:
		return "it lacks " + someOf(lacking) + ", which the deployed file has"
	case len(colliding) > 0:
		return "the cluster has " + someOf(colliding) + " from elsewhere"
	}
	return ""
}

// formerInstances returns the instances that f would create although a later version of it has taken them out.
// The cluster keeps a script's previous source, and recognises older ones by their hashes.
func (f instanceFile) formerInstances(ctx context.Context, c Describer, d *command.Description) ([]string, error) {
	added := slices.DeleteFunc(slices.Sorted(maps.Keys(f.instances)), func(name string) bool {
		o, _ := d.Object(name)
		return o.Script != ""
	})
	_, replaces := Deployed(d, f.script.Name)
	cluster, hasHistory := c.(executor)
	if len(added) == 0 || !replaces || !hasHistory {
		return nil, nil
	}
	outdated, err := wasReplaced(ctx, cluster, f.script)
	if err != nil || outdated {
		return added, err
	}
	previous, err := previousSource(ctx, cluster, f.script.Name)
	if err != nil || previous.Source == "" {
		return nil, err
	}
	had, _ := instancesOf(previous, d.Scripts, d) // none if its prototypes are gone
	return slices.DeleteFunc(added, func(name string) bool { return had[name] == "" }), nil
}

// wasReplaced reports whether s was deployed once, and a later deploy has replaced it. That is what a
// dry run of s as a new node's startup file finds out.
func wasReplaced(ctx context.Context, c executor, s command.Script) (bool, error) {
	result, err := c.Exec(ctx, wire.OpCheck, wire.Linearizable, command.AppendStartup(nil, "(deploy)", []command.Script{s}))
	if err != nil {
		return false, unlessRejected(err)
	}
	report, err := command.ReadReport(result)
	return slices.ContainsFunc(report, func(line string) bool { return strings.Contains(line, "a later deploy has replaced this version") }), err
}

// previousSource returns what a script's last deploy replaced. Its source is empty if that is unknown.
func previousSource(ctx context.Context, c executor, name string) (previous command.Script, err error) {
	previous.Name = name
	result, err := c.Exec(ctx, wire.OpQuery, wire.Linearizable, command.AppendDeploymentsQuery(nil, true))
	if err != nil {
		return previous, unlessRejected(err)
	}
	d := codec.NewDecoder(result.Values)
	if err := d.FixedArray(1); err != nil {
		return previous, err
	}
	deployments, err := command.DecodeDeployments(&d)
	if i := slices.IndexFunc(deployments, func(l command.Deployment) bool { return l.Script == name }); i >= 0 {
		previous.Source = deployments[i].Previous
	}
	return previous, err
}

// unlessRejected returns err, unless it is the cluster's final response, as from a node that predates the request.
func unlessRejected(err error) error {
	if failed, ok := errors.AsType[*command.Error](err); ok && failed.Code.Retry() == command.Never {
		return nil
	}
	return err
}

// instancesOf returns the prototypes of the instances that s declares, by their names. It may compute
// them, so it runs on an empty state machine, with its modules from others and with empty prototypes.
func instancesOf(s command.Script, others []command.Script, d *command.Description) (map[string]string, error) {
	scripts := WithRequired(nil, s, func(name string) (command.Script, bool) {
		return Deployed(&command.Description{Scripts: others}, name)
	})
	words, _ := lint.WordsOf(s.Source) // the deploy reports a syntax error
	for _, o := range d.Objects {
		if o.Prototype != "" {
			words.Prototypes[o.Prototype] = true
		}
	}
	var stubs strings.Builder
	for name := range words.Prototypes {
		fmt.Fprintf(&stubs, "object %q\n", name)
	}
	m := newMachine(raisedLimits)
	if err := apply(m, command.AppendDeploy(nil, 0, 0, append(scripts, command.Script{Name: "(prototypes).lua", Source: stubs.String()}))); err != nil {
		return nil, err
	}
	v := m.Publish()
	defer v.Release()
	instances := map[string]string{}
	for _, name := range v.Objects() {
		if !words.Prototypes[name] {
			instances[name] = m.Prototype(name)
		}
	}
	return instances, nil
}

// someOf joins the first few of a list of names.
func someOf(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}
