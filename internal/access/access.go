// Package access says who may do what: users with their rights, and for each
// command and query the right that it needs.
//
// Nodes ask it before they carry out a request, and every replica asks it again
// when a command is applied: between the two the user may have been removed.
// Members and holders of the cluster's key are not users; nothing in here concerns
// them.
package access

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

// Right is what a user may do. Each has those before it.
type Right uint8

const (
	None   Right = iota // what every user may: ask for the status
	Read                // query, watch and list objects
	Call                // call them
	Deploy              // deploy, check, create and drop
	Admin               // users, members, settings, leadership, snapshots, backups
	Nobody              // no user may
)

var rightNames = [...]string{None: "none", Read: "read", Call: "call", Deploy: "deploy", Admin: "admin", Nobody: "never"}

func (r Right) String() string { return rightNames[min(r, Nobody)] }

// A Grant gives a right. Read and Call may be limited to some objects or methods.
type Grant struct {
	Right   Right
	Objects []string // OBJECT or OBJECT.METHOD, where a final * matches any suffix; none: all objects
}

func (g Grant) String() string {
	if len(g.Objects) == 0 {
		return g.Right.String()
	}
	return g.Right.String() + ":" + strings.Join(g.Objects, ",")
}

// covers reports whether the grant is for what a request touches.
func (g Grant) covers(n Need) bool {
	return len(g.Objects) == 0 || slices.ContainsFunc(g.Objects, func(pattern string) bool {
		object, method, ofMethod := strings.Cut(pattern, ".")
		if n.Any {
			return !ofMethod || !n.Whole
		}
		return n.Object != "" && matches(pattern, n.Object) || ofMethod && n.Method != "" && object == n.Object && matches(method, n.Method)
	})
}

func matches(pattern, name string) bool {
	prefix, open := strings.CutSuffix(pattern, "*")
	return pattern == name || open && strings.HasPrefix(name, prefix)
}

// Rights are all grants of a user.
type Rights []Grant

// User may log in.
type User struct {
	Name   string
	Public []byte // what the user's signatures are checked with
	Node   []byte // what nodes prove with that they are of the cluster
	Rights Rights
}

// Login says who sends a command, and with which secret: NAME:KEY, where KEY is the
// beginning of the public key. A node that lags behind may let in somebody whose secret
// was replaced or whose name has gone to somebody else. The others know it by that.
func (u User) Login() string { return u.Name + ":" + string(u.appendKey(nil)) }

func (u User) appendKey(b []byte) []byte {
	return hex.AppendEncode(b, u.Public[:min(len(u.Public), loginKeyBytes)])
}

// Users are all of a cluster, by their names. Nobody changes one that others have.
type Users map[string]User

// Of is the user of a login; false when that user may log in no more.
func (users Users) Of(login string) (u User, known bool) {
	name, key, _ := strings.Cut(login, ":")
	u, known = users[name]
	return u, known && key == string(u.appendKey(make([]byte, 0, 2*loginKeyBytes)))
}

// Limits of users.
const (
	UsersMax     = 10_000
	NameBytesMax = 64
	grantsMax    = 16
	objectsMax   = 64
	patternMax   = 128
	// loginKeyBytes of a public key stand in a login.
	loginKeyBytes = 8
)

// CheckName refuses names that would not stand in a connection string or a log
// line as they are.
func CheckName(name string) error {
	ok := name != "" && len(name) <= NameBytesMax
	for _, c := range []byte(name) {
		ok = ok && (c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-')
	}
	if !ok {
		return fmt.Errorf("user %q: want 1 to %d letters, digits and any of . _ -", name, NameBytesMax)
	}
	return nil
}

// ParseGrant reads a right as people write it: read, call:counter,kv* and so on.
func ParseGrant(text string) (Grant, error) {
	name, objects, some := strings.Cut(text, ":")
	right := Right(slices.Index(rightNames[:Nobody], name))
	if slices.Index(rightNames[:Nobody], name) < int(Read) {
		return Grant{}, fmt.Errorf("right %q: want read, call, deploy or admin", name)
	}
	g := Grant{Right: right}
	if !some {
		return g, nil
	}
	if right > Call {
		return Grant{}, fmt.Errorf("right %q: %s is for all objects", text, name)
	}
	g.Objects = strings.Split(objects, ",")
	if len(g.Objects) > objectsMax {
		return Grant{}, fmt.Errorf("right %s for %d objects, at most %d", name, len(g.Objects), objectsMax)
	}
	for _, o := range g.Objects {
		if o == "" || len(o) > patternMax || strings.Contains(strings.TrimSuffix(o, "*"), "*") {
			return Grant{}, fmt.Errorf("right %q: want names of objects with commas between them; * may stand at the end of one", text)
		}
	}
	return g, nil
}

// ParseRights reads a list of rights.
func ParseRights(texts []string) (Rights, error) {
	if len(texts) == 0 || len(texts) > grantsMax {
		return nil, fmt.Errorf("%d rights given, want 1 to %d", len(texts), grantsMax)
	}
	rights := make(Rights, len(texts))
	for i, text := range texts {
		var err error
		if rights[i], err = ParseGrant(text); err != nil {
			return nil, err
		}
	}
	return rights, nil
}

// Strings are the rights as ParseRights reads them.
func (r Rights) Strings() []string {
	out := make([]string, len(r))
	for i, g := range r {
		out[i] = g.String()
	}
	return out
}

// A Need is what a request asks of its user.
type Need struct {
	Right  Right
	Object string // which one; empty: all of them, or with Any one of them
	Method string // the only one that is run; empty: the request needs the whole object
	Any    bool   // the right for any object will do
	Whole  bool   // with Any: but not one for single methods
}

// Allow tells whether the rights are enough.
func (r Rights) Allow(n Need) bool {
	return n.Right == None || slices.ContainsFunc(r, func(g Grant) bool {
		return g.Right >= n.Right && g.covers(n)
	})
}

// Sees reports whether the rights include an object or any of its methods. Its name, methods
// and source are then listed.
func (r Rights) Sees(object string) bool { return r.Reads(object) || r.hasMethodOf(object) }

// Reads reports whether the rights include an object's state, or with "" that of all objects.
func (r Rights) Reads(object string) bool { return r.Allow(Need{Right: Read, Object: object}) }

func (r Rights) hasMethodOf(object string) bool {
	return slices.ContainsFunc(r, func(g Grant) bool {
		return slices.ContainsFunc(g.Objects, func(pattern string) bool {
			o, _, ofMethod := strings.Cut(pattern, ".")
			return ofMethod && o == object
		})
	})
}

// Denied is the error message for a user whose rights, r, don't allow a request.
func (r Rights) Denied(user string, n Need) string {
	switch methods := r.hasMethodOf(n.Object); {
	case methods && n.Method != "":
		return fmt.Sprintf("%s may not %s %s:%s", user, n.Right, n.Object, n.Method)
	case methods && n.Right == Read:
		return fmt.Sprintf("%s may not read the state of %s, only use some of its methods", user, n.Object)
	case n.Whole && len(r) > 0:
		return user + " may only use single methods"
	case n.Right == Nobody:
		return user + " may not do this: only members may"
	case n.Object != "":
		return fmt.Sprintf("%s may not %s %s", user, n.Right, n.Object)
	case n.Right == Admin:
		return user + " is no administrator"
	case n.Any:
		return fmt.Sprintf("%s may not %s anything", user, n.Right)
	case n.Right < Deploy:
		return fmt.Sprintf("%s may not %s all objects", user, n.Right)
	}
	return fmt.Sprintf("%s may not %s", user, n.Right)
}

// OfCommand is what a command needs; fields are those behind its head. What is not listed
// nobody may; an error says that it can't be read.
func OfCommand(kind command.Kind, fields []byte) (Need, error) {
	switch kind {
	case command.Call:
		return onMethod(Call, fields)
	case command.Open:
		return Need{Right: Call, Any: true}, nil
	case command.Deploy, command.Startup, command.Replace, command.Create, command.Drop, command.Timers:
		return Need{Right: Deploy}, nil
	case command.Setting, command.SetUser:
		return Need{Right: Admin}, nil
	}
	return Need{Right: Nobody}, nil
}

// OfQuery is what a query needs; fields are those behind its kind.
func OfQuery(kind command.QueryKind, fields []byte) (Need, error) {
	switch kind {
	case command.Query:
		return onMethod(Read, fields)
	case command.Get, command.Keys, command.Page:
		return onObject(Read, fields)
	case command.CloseCursor, command.Cancel:
		return Need{Right: Read, Any: true}, nil
	case command.Describe, command.Catalog, command.Settings: // what is described is only what the user may read
		return Need{Right: Read, Any: true}, nil
	case command.Explain, command.ListTimers, command.ListMigrations, command.Deployments: // it shows what other objects have
		return Need{Right: Read}, nil
	case command.Users, command.ExplainAs: // the latter reveals users and their permissions too
		return Need{Right: Admin}, nil
	}
	return Need{Right: Nobody}, nil
}

// onObject is a right on the object that the first field names.
func onObject(right Right, fields []byte) (Need, error) {
	d := codec.NewDecoder(fields)
	object, err := d.String()
	return Need{Right: right, Object: cmp.Or(object, "?")}, err
}

// onMethod is a right on the method that the first two fields name. An unreadable method is
// left for the state machine to report.
func onMethod(right Right, fields []byte) (Need, error) {
	d := codec.NewDecoder(fields)
	object, err := d.String()
	method, _ := d.String()
	return Need{Right: right, Object: cmp.Or(object, "?"), Method: method}, err
}
