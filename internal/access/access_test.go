package access

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/codec"
	"github.com/syncsh/syncsh/internal/command"
)

var key = make([]byte, 32)

// commands has one of each kind with the least rights that allow it; none: nobody may.
var commands = map[command.Kind]struct {
	cmd  []byte
	need string
}{
	command.Call:    {command.AppendCall(nil, 0, 0, "o", "m", nil), "call:o"},
	command.Deploy:  {command.AppendDeploy(nil, 0, 0, nil), "deploy"},
	command.Create:  {command.AppendCreate(nil, 0, 0, "o", "p"), "deploy"},
	command.Drop:    {command.AppendDrop(nil, 0, 0, "o"), "deploy"},
	command.Setting: {command.AppendSetting(nil, 0, 0, "s", 1), "admin"},
	command.Tick:    {command.AppendTick(nil), ""},
	command.Open:    {command.AppendOpen(nil), "call:x"},
	command.Upgrade: {command.AppendUpgrade(nil, 2), ""},
	command.SetUser: {command.AppendSetUser(nil, 0, 0, "anna", key, key, []string{"read"}), "admin"},
	command.By:      {command.AppendBy(nil, "anna", command.AppendOpen(nil)), ""},
	command.Startup: {command.AppendStartup(nil, "n1", nil), "deploy"},
	command.Replace: {command.AppendReplace(nil, nil, nil), "deploy"},
	command.Timers:  {command.AppendTimers(nil, command.RetryTimers, 0), "deploy"},
}

var queries = map[command.QueryKind]struct {
	query []byte
	need  string
}{
	command.Query:    {command.AppendQuery(nil, "o", "m", nil), "read:o"},
	command.Get:      {command.AppendGet(nil, "o", nil), "read:o"},
	command.Describe: {command.AppendDescribe(nil), "read:x"},
	command.Settings: {command.AppendSettings(nil), "read:x"},
	command.Explain:  {command.AppendExplain(nil, "o", "m", nil), "read"},
	command.Keys:     {command.AppendKeys(nil, "o", nil, ""), "read:o"},
	command.Users:    {command.AppendUsers(nil), "admin"},

	command.Page:           {command.AppendPageQuery(nil, command.PageQuery{Object: "o"}), "read:o"},
	command.Catalog:        {command.AppendCatalogQuery(nil, command.CatalogQuery{}), "read:x"},
	command.CloseCursor:    {command.AppendCloseCursor(nil, 1), "read:x"},
	command.Cancel:         {command.AppendCancel(nil, 1), "read:x"},
	command.ExplainAs:      {command.AppendExplainAs(nil, "anna", "o", "m", nil), "admin"},
	command.Deployments:    {command.AppendDeploymentsQuery(nil, true), "read"},
	command.ListTimers:     {command.AppendListTimers(nil), "read"},
	command.ListMigrations: {command.AppendListMigrations(nil), "read"},
}

// ladder has what a user may hold, each more than the one before.
var ladder = []string{"read:x", "read:o", "read", "call:x", "call:o", "call", "deploy", "admin"}

// allowed says whether a right on the ladder is enough where need is the least.
func allowed(have, need string) bool {
	if need == "" {
		return false
	}
	h, err1 := ParseGrant(have)
	n, err2 := ParseGrant(need)
	if err1 != nil || err2 != nil {
		panic(have + " " + need)
	}
	object := strings.Join(n.Objects, "")
	return h.Right >= n.Right && (object == "x" || len(h.Objects) == 0 || object != "" && h.Objects[0] == object)
}

// A kind of command or query that is new needs a line here, which says who may.
func TestEachKindHasARight(t *testing.T) {
	kinds, queryKinds := constantsOf(t, "Kind"), constantsOf(t, "QueryKind")
	if len(kinds) != len(commands) || len(queryKinds) != len(queries) {
		t.Errorf("%d commands, the table has %d; %d queries, the table has %d", len(kinds), len(commands), len(queryKinds), len(queries))
	}
	for name, k := range kinds {
		c, ok := commands[command.Kind(k)]
		if !ok || c.cmd[1] != byte(k) {
			t.Errorf("command %s is not in the table", name)
			continue
		}
		need, err := ofCommand(c.cmd)
		if readable := k != int(command.Upgrade) && k != int(command.By); readable != (err == nil) {
			t.Errorf("command %s: %v", name, err)
		}
		checkNeed(t, "command "+name, need, c.need)
	}
	for name, k := range queryKinds {
		q, ok := queries[command.QueryKind(k)]
		if !ok || q.query[1] != byte(k) {
			t.Errorf("query %s is not in the table", name)
			continue
		}
		need, err := ofQuery(q.query)
		if err != nil {
			t.Errorf("query %s: %v", name, err)
		}
		checkNeed(t, "query "+name, need, q.need)
	}
}

func checkNeed(t *testing.T, what string, need Need, least string) {
	t.Helper()
	for _, have := range ladder {
		rights, err := ParseRights([]string{have})
		if err != nil {
			t.Fatal(err)
		}
		if got, want := rights.Allow(need), allowed(have, least); got != want {
			t.Errorf("%s: with %s allowed is %v, want %v", what, have, got, want)
		}
	}
	if (Rights{}).Allow(need) {
		t.Errorf("%s: allowed without a right", what)
	}
}

// constantsOf are the constants of a type of package command.
func constantsOf(t *testing.T, typ string) map[string]int {
	f, err := parser.ParseFile(token.NewFileSet(), "../command/command.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	ast.Inspect(f, func(n ast.Node) bool {
		if v, ok := n.(*ast.ValueSpec); ok && len(v.Values) == 1 {
			id, isType := v.Type.(*ast.Ident)
			lit, isNumber := v.Values[0].(*ast.BasicLit)
			if isType && isNumber && id.Name == typ {
				found[v.Names[0].Name], _ = strconv.Atoi(lit.Value)
			}
		}
		return true
	})
	if len(found) < 7 {
		t.Fatalf("%s has the constants %v", typ, found)
	}
	return found
}

// What is not on a list nobody may, whatever its bytes.
func TestUnknownIsDenied(t *testing.T) {
	all := Rights{{Right: Admin}}
	for _, b := range [][]byte{nil, {0x90}, {0x91, 0}, {0x93, 99, 0, 0}, {0x91, 99}, {0xc1}, {0x96, 1, 0, 0, 7, 7, 7}, codec.AppendString(nil, "x")} {
		if need, err := ofCommand(b); err == nil && all.Allow(need) {
			t.Errorf("command % x is allowed", b)
		}
		if need, err := ofQuery(b); err == nil && all.Allow(need) {
			t.Errorf("query % x is allowed", b)
		}
	}
	if need, err := ofQuery(command.AppendQuery(nil, "", "m", nil)); err != nil || (Rights{{Right: Read, Objects: []string{"o"}}}).Allow(need) {
		t.Errorf("an object without a name is allowed: %v", err)
	}
}

func TestRights(t *testing.T) {
	for _, c := range []struct {
		right, object string
		want          bool
	}{
		{"call:kv", "kv", true}, {"call:kv", "kv2", false}, {"call:kv*", "kv2", true}, {"call:kv*", "k", false}, {"call:*", "x", true},
		{"call:a,b*", "bc", true}, {"call:a,b*", "c", false}, {"call", "x", true}, {"read", "x", false},
	} {
		rights, err := ParseRights([]string{c.right})
		if err != nil || rights.Strings()[0] != c.right {
			t.Errorf("%s: %v, %v", c.right, rights.Strings(), err)
		}
		if got := rights.Allow(Need{Right: Call, Object: c.object}); got != c.want {
			t.Errorf("%s for %s: %v", c.right, c.object, got)
		}
	}
	for _, bad := range []string{"", "all", "none", "never", "Read", "read:", "read:a,", "read:*a", "deploy:a", "admin:a", "call:" + strings.Repeat("a,", objectsMax) + "a"} {
		if _, err := ParseRights([]string{bad}); err == nil {
			t.Errorf("%q is a right", bad)
		}
	}
	for _, bad := range []string{"", "a b", "a@b", "ä", "a:b", strings.Repeat("a", NameBytesMax+1)} {
		if CheckName(bad) == nil {
			t.Errorf("%q is a name", bad)
		}
	}
}

func ofCommand(cmd []byte) (Need, error) {
	h, fields, unreadable := command.Split(cmd)
	need, err := OfCommand(h.Kind, fields)
	return need, errors.Join(unreadable, err)
}

func ofQuery(query []byte) (Need, error) {
	d := codec.NewDecoder(query)
	kind, unreadable := command.DecodeQueryKind(&d)
	need, err := OfQuery(kind, query[d.Offset():])
	return need, errors.Join(unreadable, err)
}
