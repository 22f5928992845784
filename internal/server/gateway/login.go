package gateway

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/access"
	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/wire"
)

// candidatesMax limits the methods that the refusal of a login lists.
const candidatesMax = 100

// CheckLogin returns a ConfigError unless c, which was dialled with login, has only permissions that
// are fit for a gateway. Its address shows nothing about who can reach it, since a proxy may expose it.
func CheckLogin(ctx context.Context, c *client.Client, login client.Config) error {
	const advice = "give the gateway a login of its own, as with: syncsh user add site call:notes.add,notes.mine 'as:visitor:*'"
	switch {
	case login.KeyFile != "":
		return badConfig("a gateway must not have the cluster key; %s", advice)
	case login.User == "":
		return badConfig("a gateway requires a cluster with a key, or visitors could read all state; see 'syncsh keygen --help', and %s", advice)
	}
	rights, err := ownRights(ctx, c)
	if err != nil {
		return err
	}
	if rights.Allow(access.Need{Right: access.Deploy}) {
		return badConfig("a gateway must not use %s, who may deploy or administer; %s", login.User, advice)
	}
	named, open := splitCalls(rights)
	if len(open) == 0 {
		return nil
	}
	d, err := c.Describe(ctx)
	if err != nil {
		return err
	}
	return badConfig("a gateway must not use %s, whose permission %s lets visitors call methods that it doesn't name, such as those of timers; "+
		"it now covers %s; put only the page's methods and queries in place of OBJECT.METHOD, with commas between them: "+
		"syncsh user permit %[1]s call:OBJECT.METHOD%[4]s", login.User, strings.Join(open.Strings(), " "), candidates(&d, open), shellWords(named.Strings()))
}

func ownRights(ctx context.Context, c *client.Client) (access.Rights, error) {
	result, err := c.Exec(ctx, wire.OpQuery, client.Linearizable, command.AppendPermissions(nil))
	if err != nil {
		return nil, err
	}
	values := codec.NewReader(result.Values)
	var texts []string
	for range values.Len() {
		texts = append(texts, values.String())
	}
	rights, err := access.ParseRights(texts)
	return rights, cmp.Or(values.Err(), err)
}

// splitCalls separates the permissions to call methods without naming each from all others.
func splitCalls(rights access.Rights) (named, open access.Rights) {
	for _, g := range rights {
		if g.Right != access.Call {
			named = append(named, g)
			continue
		}
		exact, wide := access.Grant{Right: access.Call}, access.Grant{Right: access.Call}
		for _, pattern := range g.Objects {
			if _, method, _, ofMethod := access.ObjectOf(pattern); ofMethod && !strings.HasSuffix(method, "*") {
				exact.Objects = append(exact.Objects, pattern)
			} else {
				wide.Objects = append(wide.Objects, pattern)
			}
		}
		if exact.Objects != nil {
			named = append(named, exact)
		}
		if wide.Objects != nil || len(g.Objects) == 0 {
			open = append(open, wide)
		}
	}
	return named, open
}

// candidates lists the methods that some permissions cover, as a permission would name them.
func candidates(d *command.Description, rights access.Rights) string {
	var names []string
	for _, o := range d.Objects {
		prototype := cmp.Or(o.Prototype, o.Name)
		for _, m := range o.Methods {
			owner := o.Name
			if rights.NamePrototypes() && rights.Allow(access.Need{Right: access.Call, Method: m.Name, Prototype: prototype}) {
				owner = access.PrototypeMark + prototype
			} else if !rights.Allow(access.Need{Right: access.Call, Object: o.Name, Method: m.Name}) {
				continue
			}
			if name := owner + "." + m.Name; m.Kind != command.Local && !slices.Contains(names, name) {
				names = append(names, name)
			}
			if len(names) > candidatesMax {
				return strings.Join(names[:candidatesMax], " ") + " ..."
			}
		}
	}
	return cmp.Or(strings.Join(names, " "), "none")
}

// shellWords quotes each word for a shell, and puts a space before it.
func shellWords(words []string) (text string) {
	for _, word := range words {
		text += " '" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return text
}
