package sqlquery

import (
	"regexp"
	"strings"
	"testing"
)

// newTenants returns a fixture with two shops, and a function that checks a query of their tables @orders and @customers.
// Each has the customers 1 and 2, and an order of 10 cents by customer 1. Only ref and id are unique across them.
func newTenants(t *testing.T) (check func(text, want string)) {
	f := newFixture(t, "shop", "")
	f.must(f.client.Create(f.ctx, "outlet", "shop"))
	f.exec(`for name, o in pairs({shop = shop, outlet = outlet}) do
		o.customers = {{id = name .. 1, tenant = name, since = 1}, {id = name .. 2, tenant = name, since = 9, boss = 1}}
		o.orders = {{customer = 1, code = "1", ref = name .. 1, tenant = name, cents = 10, at = 5}}
	end`)
	tables := strings.NewReplacer("@orders", `"@shop".orders`, "@customers", `"@shop".customers`)
	return func(text, want string) {
		t.Helper()
		f.check(tables.Replace(text), want)
	}
}

func TestJoinAcrossObjectsIsRefused(t *testing.T) {
	check := newTenants(t)
	const advice = "! would pair rows of different objects; to stay within each object, also compare the _object of both tables"
	for text, want := range map[string]string{
		"select sum(cents) from @orders o join @customers c on c._key = o.customer":                                       "20",
		"select sum(cents) from @orders o, @customers c where o.customer = c._key and o._object <> ''":                    "20",
		"select sum(cents) from @orders o left join @customers c on c._key = o.code + 0":                                  "20",
		"select sum(cents) from @orders o join @customers c on (c._key, c.since) = (o.customer, o._key)":                  "20",
		"select sum(cents) from @orders o join @customers c on c.since < o.at":                                            "20",
		"select count(*) from (select * from @orders) o join @customers c on c._key = o.customer":                         "2",
		"select count(o._object) from @customers o join @customers c on c._key = o.boss":                                  "2",
		"with o as (select _object, customer from @orders) select count(*) from o join @customers c on c._key = customer": "2",
	} {
		check(text, advice)
		check(text+" and c._object = o._object", want)
		check(text+" and c._object <> o._object", want)
	}

	const either = "select sum(cents) from @orders o join @customers c on (c.id = o.ref or c._key = o.customer)"
	check(either, advice)
	check(either+" and c._object = o._object", "20")

	const exists = "select count(*) from @customers c where exists (select 1 from @orders o where o.customer = c._key"
	check(exists+")", advice)
	check(exists+" and o._object = c._object)", "2")

	check("select sum(cents) from @orders join @customers using (_key)", "! add _object to the columns after USING")
	check("select sum(cents) from @orders join @customers using (_key, _object)", "20")
	check("select count(*) from @customers a join @customers b using (_key, _object)", "4")

	for _, operator := range []string{"in", "not in"} {
		check("select count(*) from @customers where _key "+operator+" (select customer from @orders)",
			"! write (_object, _key) instead of _key, and select _object first in the subquery")
		check("select count(*) from @customers where (_object, _key) "+operator+" (select _object, customer from @orders)", "2")
		check("select count(*) from @customers where _key "+operator+" (select boss from @customers where boss)", "! write (_object, _key) instead")
		check("select count(*) from @customers where (_object, _key) "+operator+" (select _object, boss from @customers where boss)", "2")
	}
}

// The advice for going across objects leaves the query's meaning alone, also where _object has been grouped away.
func TestAdviceToGoAcrossObjects(t *testing.T) {
	check := newTenants(t)
	for text, want := range map[string]string{
		"select count(*) from @orders o join @customers c on c._key = o.customer where {o.} and {c.}":                                               "4",
		"select count(*) from @orders o join @customers c using (_key) where {o.} and {c.}":                                                         "4",
		"select count(*) from @customers where {} and _key in (select boss from @customers where {})":                                               "2",
		"select (select sum(cents) from @orders i where i.at = o.at and {i.}) from @orders o where {o.} limit 1":                                    "20",
		"select * from (select customer from @orders where {} group by 1) join (select _key k from @customers where {} group by 1) on k = customer": "1,1",
	} {
		condition := regexp.MustCompile(`\{(.*?)\}`)
		check(condition.ReplaceAllString(text, "true"), "! to go across objects, add the condition _object <> '' for each table")
		check(condition.ReplaceAllString(text, "${1}_object <> ''"), want)
	}
}

func TestSoundQueriesOfAllObjectsRun(t *testing.T) {
	check := newTenants(t)
	for text, want := range map[string]string{
		"select sum(cents) from @orders o join @customers c on c.id = o.ref":                                                                     "20",
		"select sum(cents) from @orders o join @customers c on c.id = o.ref and c.since < o.at":                                                  "20",
		"select sum(cents) from @orders o join @customers c on c._key = o.customer and (1 or 0) and c.tenant = o.tenant":                         "20",
		"select sum(cents) from @orders o join outlet.customers c on c._key = o.customer":                                                        "20",
		"select count(*) from (select * from @orders o, @customers c where c._key = o.customer and o._object like 's%' and c._object like 's%')": "1",
		"select sum(cents) from @orders where _object = 'shop' and customer in (select _key from @customers where _object like 'shop')":          "10",
		"select count(*) from @orders where cents = (select max(cents) from @orders)":                                                            "2",
		"select count(*) from @orders where at > (select min(since) from @customers)":                                                            "2",
		"select count(*) from @customers where _object in (select _object from @customers where boss)":                                           "4",
		"select count(*) from @orders where customer = _key":                                                                                     "2",
		"select (select count(*) from @orders) + (select count(*) from @customers)":                                                              "6",
	} {
		check(text, want)
	}
}
