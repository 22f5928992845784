package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// Counter reads the counter's value.
func (c *Cluster) Counter() int64 {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), wiretest.Patience)
	defer cancel()
	cl := c.Dial(ctx)
	defer cl.Close()
	v, err := cl.Query(ctx, "counter", "get")
	if err != nil {
		c.T.Fatal(err)
	}
	return v[0].(int64)
}

// RaiseQuota sets state_bytes, once the voters have reported their disks.
func (c *Cluster) RaiseQuota(cl *client.Client, bytes int64) {
	c.Await(fmt.Sprint("the voters to accept a quota of ", bytes), func() bool {
		return cl.SetSetting(c.T.Context(), "state_bytes", float64(bytes)) == nil
	})
}

const AccountsScript = `local A = object "accounts"
function A:init() self.rows = {} end
function A.replicated:add(from, to)
  for i = from, to do
    self.rows["acct" .. i] = {id = i, owner = "user" .. i, cents = 5000, opened = now(), currency = "EUR"}
  end
end
function A.replicated:credit(from, to, n)
  for i = from, to do local r = self.rows["acct" .. (i * 7919 % n + 1)] r.cents = r.cents + 1 end
end
function A.replicated:halve(from, to) for i = from, to, 2 do self.rows["acct" .. i] = nil end end
function A.query:page(from)
  local page = {}
  for _, r in table.range(self.rows, {from = from}) do page[#page + 1] = r if #page == 100 then break end end
  return #page
end
function A.query:sum() local s = 0 for _, r in pairs(self.rows) do s = s + r.cents end return s end
function A.query:size() return table.size(self.rows) end`

func (c *Cluster) Destroy(p *Member) {
	p.Kill()
	if err := os.RemoveAll(p.Data); err != nil {
		c.T.Fatal(err)
	}
}

func (c *Cluster) AwaitReady(p *Member) {
	probe := http.Client{Timeout: 2 * time.Second}
	c.Await(p.Name+" to be ready", func() bool {
		res, err := probe.Get("http://" + p.Addr + "/readyz")
		if err != nil {
			return false
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
}
