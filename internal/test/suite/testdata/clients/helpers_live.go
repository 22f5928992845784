// This file adds live queries to the Go driver. It is left out when the driver is built against
// a release that has no client.Live.
package main

import (
	"log"
	"math/rand/v2"

	"github.com/syncsh/syncsh/client"
)

func init() { startLive = liveQueries }

func openLive(c *client.Client, method string) *client.Live {
	live, err := c.Live(ctx, client.LiveOptions{Object: "probe", Method: method, MaxStaleness: ttl / 2})
	if err != nil {
		log.Fatal(err)
	}
	return live // it is closed with the client
}

func liveQueries() {
	both := openLive(c, "both")
	loop("live", func(*rand.Rand) error {
		value, err := both.Get(ctx)
		if err == nil {
			p := value.(map[string]any)
			record("live", "pair", p["up"], p["down"])
		}
		return err
	})
	running.Go(followChanges)
	for _, user := range []string{name + "-a", name + "-b"} {
		visitor(user)
	}
}

// followChanges records each result that Watch yields after the first.
func followChanges() {
	for e, err := range c.Watch(ctx, client.WatchOptions{Object: "probe", Method: "both", OnOutage: func(error) {}}) {
		if err != nil || e.Err != nil {
			record("error", "changed", 0, err, e.Err)
		} else if up := e.Values[0].(map[string]any)["up"]; up != int64(0) {
			record("changed", "pair", up)
		}
	}
}

func visitor(user string) {
	view := c.As(user)
	mine := openLive(view, "mine")
	loop("visit", func(*rand.Rand) error {
		visits, err := view.Call(ctx, "probe", "visit")
		if err != nil {
			record("visit-failed", user, 0)
			return err
		}
		record("visit", user, visits[0])
		value, err := mine.Get(ctx)
		if err == nil {
			row := value.(map[string]any)
			record("mine", user, row["visits"], row["user"])
		}
		return err
	})
}
