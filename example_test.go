package syncsh_test

import (
	"context"
	"fmt"
	"log"
	"testing/fstest"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
)

// Without a network address or a data directory, Start runs a single-node cluster in memory. That
// is all that a unit test needs.
func Example() {
	ctx := context.Background()
	n, err := syncsh.Start(ctx, syncsh.Config{Scripts: fstest.MapFS{"votes.lua": {Data: []byte(`
		local Votes = object "votes"
		function Votes:init() self.count = {} end
		function Votes.replicated:cast(name)
		  self.count[name] = (self.count[name] or 0) + 1
		  return self.count[name]
		end`)}}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Shutdown(ctx)

	c, err := n.Client(ctx)
	if err != nil {
		log.Fatal(err)
	}
	values, err := c.Call(ctx, "votes", "cast", "tea")
	if err != nil {
		log.Fatal(err)
	}
	var votes int
	if err := client.Scan(values, &votes); err != nil {
		log.Fatal(err)
	}
	fmt.Println(votes)
	// Output: 1
}
