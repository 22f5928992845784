package deploy

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/cluster"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const (
	shopHead = `---@class Shop
---@field rows table<string, {email: string}>
local Shop = object("shop", {schema = "Shop"})
function Shop:init() self.rows = {} end
`
	shopTimers = `function Shop.replicated:offer() after(3600, "expire") end
function Shop.replicated:expire() end
`
	shopCount  = "function Shop.query:count() return 0 end\n"
	shopSource = shopHead + shopTimers + shopCount
	tillSource = "local Till = object 'till'\nfunction Till.query:count() return shop:count() end\n"
)

// dialShop returns a client of a cluster that runs shopSource, with a pending timer, and tillSource.
// It is connected to a follower if there is one, so that its requests are forwarded.
func dialShop(t *testing.T, nodes int) *client.Client {
	all := cluster.Start(t, nodes, nil)
	all.AwaitHealthy()
	c := all.Dial(client.Config{Addrs: []string{all.Addrs[(all.Leader()+1)%nodes]}})
	cluster.Deploy(t, c, "shop.lua", shopSource)
	cluster.Deploy(t, c, "till.lua", tillSource)
	if _, err := c.Call(t.Context(), "shop", "offer"); err != nil {
		t.Fatal(err)
	}
	return c
}

func shopScript(source string) []client.Script {
	return []client.Script{{Name: "shop.lua", Source: source}}
}

func deployShop(ctx context.Context, c *client.Client, source string) error {
	_, _, err := c.Deploy(ctx, shopScript(source))
	return err
}

func wantRisk(t *testing.T, err error, code string) {
	t.Helper()
	if client.CodeOf(err) != client.CodeBadArgument || !strings.Contains(err.Error(), "["+code+"]\nnothing was changed") {
		t.Fatalf("got %v, expected a refusal for %s", err, code)
	}
}

func wantDeployed(t *testing.T, c *client.Client, s client.Script) {
	t.Helper()
	if d, err := c.Describe(t.Context()); err != nil || !slices.Contains(d.Scripts, s) {
		t.Fatalf("the cluster does not run this %s (error %v):\n%s", s.Name, err, s.Source)
	}
}

var riskySources = map[string]string{
	"unknown-name":     shopSource + "function Shop.query:total() return amuont end\n",
	"unknown-escape":   shopSource + `function Shop.query:name() return "\x41" end` + "\n",
	"defined-twice":    shopSource + "function Shop:init() self.rows = {} end\n",
	"stray-index-word": "local Users = object('users', {indexes = {rows = {by_email = {'email', 'folded'}}}})\n" + shopSource,
	"no-migrate":       strings.Replace(shopSource, `{schema`, `{version = 2, schema`, 1),
	"init-mismatch":    strings.Replace(shopSource, "self.rows = {}", "self.rows = 5", 1),
	"schema-lost":      strings.Replace(shopSource, `{schema = "Shop"}`, `{}`, 1),
	"idle-rule":        shopSource + "---@param n integer > 0\nfunction Shop.query:first(n) end\n",
	"unmigrated-field": strings.Replace(shopSource, "self.rows = {}", `self.rows = {} after(60, "offer")`, 1),
	"broken-timer":     shopHead + shopCount,
	"broken-call":      shopHead + shopTimers,
}

// A risk stops every kind of deploy. Only its own code accepts it, also through a follower.
func TestRiskStopsDeploy(t *testing.T) {
	for code, source := range riskySources {
		memnet.Run(t, code, func(t *testing.T) {
			nodes := 1
			if code == "broken-timer" {
				nodes = 3
			}
			c, ctx := dialShop(t, nodes), t.Context()
			wantRisk(t, deployShop(ctx, c, source), code)
			wantRisk(t, deployShop(client.Ignoring(ctx, "object-in-use"), c, source), code)
			_, _, err := c.DeployOver(ctx, shopScript(shopSource), shopScript(source))
			wantRisk(t, err, code)
			wantRisk(t, c.DeployAtStart(ctx, "n1", shopScript(source), func(string) {}), code)
			wantDeployed(t, c, shopScript(shopSource)[0])

			if err := deployShop(client.Ignoring(ctx, code), c, source); err != nil {
				t.Fatal(err)
			}
			wantDeployed(t, c, shopScript(source)[0])
		})
	}
}

// Startup files have no flags, so the comment that a refusal advises must accept each risk.
func TestCommentAcceptsRisk(t *testing.T) {
	position := regexp.MustCompile(`(\w+\.lua):(\d+):`)
	for code, source := range riskySources {
		memnet.Run(t, code, func(t *testing.T) {
			c := dialShop(t, 1)
			offer := func(s client.Script) error {
				return c.DeployAtStart(t.Context(), "n1", []client.Script{s}, func(string) {})
			}
			shop := shopScript(source)[0]
			err := offer(shop)
			wantRisk(t, err, code)
			at := position.FindStringSubmatch(err.Error())
			if at == nil {
				t.Fatalf("the risk has no position: %v", err)
			}
			throughLine := regexp.MustCompile(`^(?:\n?.*){` + at[2] + `}`)
			comment := "$0 -- syncsh: ignore " + code
			if at[1] == "till.lua" {
				cluster.Deploy(t, c, "till.lua", throughLine.ReplaceAllString(tillSource, comment))
			} else {
				shop.Source = throughLine.ReplaceAllString(shop.Source, comment)
			}
			if err := offer(shop); err != nil {
				t.Fatal(err)
			}
			wantDeployed(t, c, shop)
		})
	}
}

// What the cluster already runs with stops no other change, in a deploy as in its dry run.
func TestDeployedFaultsStopNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, ctx := dialShop(t, 1), t.Context()
		wantPass := func(scripts ...client.Script) {
			t.Helper()
			if report, err := c.Check(ctx, scripts); err != nil || slices.ContainsFunc(report, func(line string) bool { return strings.HasPrefix(line, "warning: ") }) {
				t.Errorf("the dry run reports %q and the error %v", report, err)
			}
			if _, _, err := c.Deploy(ctx, scripts); err != nil {
				t.Error(err)
			}
		}
		accepting := client.Ignoring(ctx, "unknown-name", "stray-index-word")
		typo, stray := riskySources["unknown-name"], riskySources["stray-index-word"]

		if err := deployShop(accepting, c, typo); err != nil {
			t.Fatal(err)
		}
		wantPass(shopScript(typo)[0], client.Script{Name: "till.lua", Source: tillSource + "-- edited\n"})
		wantRisk(t, deployShop(ctx, c, typo+"-- edited\n"), "unknown-name")

		if err := deployShop(accepting, c, stray); err != nil {
			t.Fatal(err)
		}
		wantPass(shopScript(stray + "-- edited\n")...)
		wantRisk(t, deployShop(ctx, c, strings.Replace(stray, "'folded'", "'folded', unique = true", 1)), "stray-index-word")
	})
}

// The report's line about a startup file that a hotfix has replaced looks like a risk, but is none.
func TestSkippedStartupFileStopsNoOther(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dialShop(t, 1)
		cluster.Deploy(t, c, "shop.lua", shopSource+"-- hotfix\n")
		edited := client.Script{Name: "till.lua", Source: tillSource + "-- edited\n"}
		var report []string
		if err := c.DeployAtStart(t.Context(), "n1", append(shopScript(shopSource), edited), func(line string) { report = append(report, line) }); err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(report[0], "warning: skipped shop.lua") {
			t.Errorf("the report is %q", report)
		}
		wantDeployed(t, c, edited)
	})
}

func TestRiskStopsDrop(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, ctx := dialShop(t, 3), t.Context()
		wantRisk(t, c.Drop(ctx, "shop"), "object-in-use")
		if _, err := c.Query(ctx, "till", "count"); err != nil {
			t.Errorf("after the refusal: %v", err)
		}
		if err := c.Drop(ctx, "missing"); client.CodeOf(err) != client.CodeNotFound {
			t.Errorf("a missing object: %v", err)
		}
		for _, err := range []error{c.Drop(client.Ignoring(ctx, "object-in-use"), "shop"), c.Drop(ctx, "till")} {
			if err != nil {
				t.Error(err)
			}
		}
	})
}
