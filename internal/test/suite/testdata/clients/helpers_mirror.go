// This file adds mirrors to the Go driver. It is left out when the driver is built against
// a release that has no client.Mirror.
package main

import (
	"log"
	"math/rand/v2"
	"time"

	"github.com/syncsh/syncsh/client"
)

func init() { startMirrors = mirrors }

func mirrors() {
	open := func(object, field string) *client.Mirror {
		m, err := c.Mirror(ctx, client.MirrorOptions{Object: object, Path: []any{field}, MaxStaleness: ttl / 2})
		if err != nil {
			log.Fatal(err)
		}
		return m // the mirror is closed with the client
	}
	pair, count := open("probe", "pair"), open("counter", "value")
	loop("mirror", func(*rand.Rand) error {
		confirmed := time.Now().Add(-pair.Age())
		value, err := pair.Get(ctx)
		if err == nil {
			p := value.(map[string]any)
			record("mirror", "pair", p["up"], p["down"])
			record("fresh", "mirror", p["up"], unixSeconds(confirmed))
		}
		return err
	})
	loop("own-write", func(*rand.Rand) error {
		written, err := c.Call(ctx, "counter", "inc")
		if err != nil {
			return err
		}
		value, err := count.Get(ctx)
		if err == nil {
			record("own-write", "counter", value, written[0])
		}
		return err
	})
}
