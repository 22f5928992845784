package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
)

// A rollback must either restore a set of script versions that once ran together, or be refused. In
// each case, the field "history" lists the past deploys, separated by commas and numbered from 1.
// The field "names" lists the scripts to roll back. The scripts shop and bank require the module
// money, which requires the module round. "shop2" means the second version of shop, and version 0
// requires nothing.
func TestRollbackIsConsistent(t *testing.T) {
	const first = "shop1 money1 round1, "
	for _, c := range []struct{ history, names, want string }{
		{first + "shop2", "shop", "shop1"},
		{first + "shop2 money2", "shop", "shop1 money1"},
		{first + "shop2 round2", "shop", "shop1 round1; money.lua also requires round.lua"},
		{first + "money2, shop2", "shop", "shop1"},
		{first + "money2", "money", "money1; shop.lua also requires money.lua"},
		{first + "bank1, shop2 money2", "shop", "shop1 money1; bank.lua also requires money.lua"},
		{first + "bank1, shop2 bank2 money2", "shop bank", "shop1 money1 bank1"},
		{first + "shop1 money2", "shop", "shop1 money1"},
		{first + "bank1, bank2, shop2", "shop bank", "shop1 bank1; warning: bank.lua was not changed by the deploy at index 4"},
		{"shop0 bank1 money1 round1, shop1 money2", "shop", "shop0; warning: money.lua changed at index 2, but stays as it is"},
		{"shop0, shop1 money1 round1, money2", "shop", "shop0; warning: money.lua changed at index 3, but stays as it is"},
		{"shop0 bank1 money1 round1, shop1 money2", "shop money", "shop0 money1; bank.lua also requires money.lua"},
		{"shop0, shop1 money1 round1", "shop", "shop0"},

		{first + "shop2 money2, money3", "shop", "refused: money.lua was deployed again at index 3"},
		{first + "shop1 money2, money3", "shop", "refused: money.lua was deployed again at index 3"},
		{first + "shop1 money2 round2, round3", "shop", "refused: round.lua was deployed again at index 3"},
		{first + "shop2, round2", "shop", "refused: round.lua was deployed again at index 3"},
		{first + "shop2 money2", "money", "refused: shop.lua changed in the same deploy"},
		{first + "bank1, shop2 bank2 money2", "shop", "refused: bank.lua changed in the same deploy"},
		{first + "shop2 money2, bank1", "shop", "refused: bank.lua was deployed again at index 3"},
		{first + "shop2 money2 bank1", "shop", "refused: bank.lua was deployed along with it"},
		{first + "shop2, money2", "shop money", "shop1 money1; warning: shop.lua requires money.lua"},
	} {
		var d command.Description
		var deployments []client.Deployment
		for i, deploy := range strings.Split(c.history, ", ") {
			for word := range strings.FieldsSeq(deploy) {
				name := word[:len(word)-1]
				s := command.Script{Name: name + ".lua", Source: "-- " + word + "\n"}
				if module := map[string]string{"shop": "money", "bank": "money", "money": "round"}[name]; module != "" && word != name+"0" {
					s.Source += `require("` + module + `")`
				}
				old, _ := Deployed(&d, s.Name)
				d.Scripts = append(slices.DeleteFunc(d.Scripts, func(s command.Script) bool { return s == old }), s)
				deployments = append(deployments, client.Deployment{Script: s.Name, Index: uint64(i + 1), Previous: old.Source})
			}
		}
		r, err := planRollback(&d, deployments, strings.Fields(c.names))
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if reason, refused := strings.CutPrefix(c.want, "refused: "); refused || r.Err() != nil {
			if !refused || r.Err() == nil || !strings.Contains(r.Err().Error(), reason) {
				t.Errorf("%+v: error %v", c, r.Err())
			}
			continue
		}
		var restored []string
		for _, s := range r.Scripts {
			restored = append(restored, strings.Fields(s.Source)[1])
		}
		scripts, note, _ := strings.Cut(c.want, "; ")
		if notes := strings.Join(r.Notes, "\n"); strings.Join(restored, " ") != scripts || !strings.HasPrefix(notes, note) || (note == "" && notes != "") {
			t.Errorf("%+v: restores %v with notes %q", c, restored, notes)
		}
	}
}

// A rollback says how far it goes back, since a deploy under release 0.17 may have left no record.
func TestRollbackNamesItsTargets(t *testing.T) {
	d := &command.Description{Scripts: []command.Script{{Name: "a.lua", Source: "new"}, {Name: "b.lua", Source: "same"}}}
	at := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	r, err := planRollback(d, []client.Deployment{{Script: "a.lua", Index: 7, Time: at, Previous: "old"}, {Script: "b.lua", Index: 7, Time: at, Previous: "same"}},
		[]string{"a.lua", "b.lua"})
	if err != nil {
		t.Fatal(err)
	}
	const back = ".lua: goes back to before the deploy at index 7, of 2027-01-02T03:04:05Z"
	if want := []string{"a" + back, "b" + back + ", which did not change its source"}; !slices.Equal(r.Targets, want) {
		t.Errorf("got %q, want %q", r.Targets, want)
	}
}
