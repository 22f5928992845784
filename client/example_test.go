package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/node"
	"github.com/syncsh/syncsh/scripts"
)

// connect starts a node in this process, deploys the named built-in objects, and returns a client
// of that node. A real program would call client.Dial with the addresses of its cluster instead.
func connect(objects ...string) (c *client.Client, stop func()) {
	n, err := node.Start(node.Config{Name: "n1", Addr: "127.0.0.1:0", Expect: 1})
	check(err)
	<-n.Ready()
	c, err = client.Dial(context.Background(), client.Config{Addrs: []string{n.Addr()}, Timeout: time.Minute})
	check(err)
	for _, name := range objects {
		script, _ := scripts.Get(name + ".lua")
		_, _, err = c.Deploy(context.Background(), []client.Script{script})
		check(err)
	}
	return c, func() {
		check(c.Close())
		n.Kill()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Call() {
	c, stop := connect("counter")
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())

	values, err := c.Call(ctx, "counter", "inc", 5)
	fmt.Println(values, err)

	_, err = c.Call(ctx, "counter", "inc", "five")
	fmt.Println(client.CodeOf(err))

	cancel()
	_, err = c.Call(ctx, "counter", "inc")
	fmt.Println(errors.Is(err, context.Canceled))
	// Output:
	// [5] <nil>
	// bad_argument
	// true
}

func ExampleScan() {
	c, stop := connect("kv")
	defer stop()
	ctx := context.Background()

	type User struct {
		Name    string  `syncsh:"name"`
		Balance float64 `syncsh:"balance"`
	}
	_, err := c.Call(ctx, "kv", "set", "ann", User{"Ann", 10})
	check(err)

	values, err := c.Query(ctx, "kv", "get", "ann")
	check(err)
	var user User
	check(client.Scan(values, &user))
	fmt.Printf("%+v\n", user)
	// Output: {Name:Ann Balance:10}
}

func ExampleClient_Hold() {
	c, stop := connect("lock")
	defer stop()

	err := c.Hold(context.Background(), "lock", "backup", client.HoldOptions{Owner: "ann"}, func(ctx context.Context, token int64) error {
		// ctx is cancelled if the lock is lost. Until then, another attempt to take the lock fails.
		fmt.Println(c.Hold(ctx, "lock", "backup", client.HoldOptions{Wait: client.NoWait}, nil))
		return nil
	})
	fmt.Println(err)
	// Output:
	// locked: backup is held by ann
	// <nil>
}

func ExampleClient_Consume() {
	c, stop := connect("queue")
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	type Mail struct{ To string }
	_, err := c.Call(ctx, "queue", "put", Mail{"ann@example.com"})
	check(err)

	err = c.Consume(ctx, "queue", client.ConsumeOptions{}, func(ctx context.Context, job client.Job) error {
		defer cancel() // stop after one job; a real service would keep consuming
		var mail Mail
		if err := job.Scan(&mail); err != nil {
			return err
		}
		fmt.Println("mail to", mail.To)
		return nil
	})
	fmt.Println(err)
	// Output:
	// mail to ann@example.com
	// context canceled
}

func ExampleClient_Watch() {
	c, stop := connect("counter")
	defer stop()
	ctx := context.Background()

	for e, err := range c.Watch(ctx, client.WatchOptions{Object: "counter", Path: []any{"value"}}) {
		check(err)
		if e.Kind == client.WatchChanged {
			fmt.Println("changed to", e.Changes[0].Value)
			break
		}
		fmt.Println("starts at", e.Value)
		_, err = c.Call(ctx, "counter", "inc")
		check(err)
	}
	// Output:
	// starts at 0
	// changed to 1
}
