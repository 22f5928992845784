package page

import (
	"slices"
	"testing"

	"github.com/syncsh/syncsh/internal/test/cluster"
)

const tenantsSource = `local Store = object "store"
function Store:init() self.sold = {tea = 1} end
function Store.replicated:checkout() after(86400, "wipe") end
function Store.replicated:wipe() self.sold = {} end
function Store.query:report() return self.sold end

local Cart = object "cart"
function Cart.replicated:checkout() end
function Cart.query:report() end
function Cart.query:size() end`

// The console offers what a permission by prototype allows, and not the methods of that name in other objects.
func TestOffersFollowPrototypes(t *testing.T) {
	t.Parallel()
	admin, login := startShop(t)
	deployScript(t, admin, "tenants.lua", tenantsSource)
	c := openConsole(t, login("read:@store,cart.size", "call:@store.checkout"))
	create := func(name, prototype string) {
		if err := admin.Create(t.Context(), name, prototype); err != nil {
			t.Fatal(err)
		}
	}
	checkOffer := func(object, method string, want bool) {
		t.Helper()
		list, problem := requestView[methodList](t, c, consoleRequest{Op: "methods", Name: object, Method: method})
		if problem != "" || list.Form.MayCall != want {
			t.Fatalf("%s:%s: got the form %+v and the problem %q, want MayCall = %v", object, method, list.Form, problem, want)
		}
		if _, problem = requestView[outcome](t, c, consoleRequest{Op: "call", Call: call{Object: object, Method: method}}); (problem == "") != want {
			t.Errorf("%s:%s: the call got the problem %q, although MayCall = %v", object, method, problem, want)
		}
	}
	create("acme", "store")
	checkOffer("acme", "checkout", true)
	checkOffer("acme", "report", true)
	checkOffer("acme", "wipe", false)
	checkOffer("cart", "checkout", false)
	checkOffer("cart", "report", false)
	checkOffer("cart", "size", true)

	if list, problem := requestView[objectList](t, c, consoleRequest{Op: "objects"}); list.Matches != 3 {
		t.Errorf("got the objects %+v and the problem %q, want acme, cart and store", list.Objects, problem)
	}
	sold := location{"acme", []string{"sold"}}
	if page, problem := requestView[recordsPage](t, c, consoleRequest{Op: "records", Records: recordsQuery{location: sold}}); page.Size != 1 {
		t.Errorf("got %d records and the problem %q, want 1", page.Size, problem)
	}
	if found, problem := requestView[matches](t, c, consoleRequest{Op: "search", Search: searchQuery{location: sold, Filter: "true"}}); found.Size != 1 {
		t.Errorf("got a search of %d records and the problem %q, want 1", found.Size, problem)
	}
	if timers, problem := requestView[timerList](t, c, consoleRequest{Op: "timers", Name: "acme"}); len(timers.Pending) != 1 {
		t.Errorf("got the timers %+v and the problem %q, want a pending one", timers, problem)
	}
}

// A name passes to another prototype while the page is open.
func TestOffersDoNotFollowAName(t *testing.T) {
	t.Parallel()
	admin, login := startShop(t)
	deployScript(t, admin, "tenants.lua", tenantsSource)
	c := openConsole(t, login("read:acme", "call:@store.checkout"))
	for _, prototype := range []string{"store", "cart", "store"} {
		if err := admin.Create(t.Context(), "acme", prototype); err != nil {
			t.Fatal(err)
		}
		list, problem := requestView[methodList](t, c, consoleRequest{Op: "methods", Name: "acme", Method: "checkout"})
		if want := prototype == "store"; problem != "" || list.Form.MayCall != want {
			t.Errorf("as a %s: got the form %+v and the problem %q, want MayCall = %v", prototype, list.Form, problem, want)
		}
		if err := admin.Drop(t.Context(), "acme"); err != nil {
			t.Fatal(err)
		}
	}
}

// A job's buttons follow permissions by prototype too.
func TestJobActionsFollowPrototypes(t *testing.T) {
	t.Parallel()
	admin, login := startShop(t)
	cluster.DeployBuiltins(t, admin, "queue", "pqueue")
	if err := admin.Create(t.Context(), "mail", "queue"); err != nil {
		t.Fatal(err)
	}
	c := openConsole(t, login("read:@queue,@pqueue", "call:@queue.purge"))
	for object, want := range map[string][]string{"mail": {"purge"}, "pqueue": {}} {
		list, problem := requestView[jobList](t, c, consoleRequest{Op: "jobs", Name: object, State: stateReady})
		if problem != "" || !slices.Equal(list.Actions, want) {
			t.Errorf("%s: got the actions %v and the problem %q, want %v", object, list.Actions, problem, want)
		}
	}
}
