// Command config shows how to reconfigure a running program. It watches the settings of the
// "config" object and prints each change. If the connected node fails, the watch resumes on
// another node. If all fail, the program keeps its settings until the cluster is back.
//
//	go run ./examples/config -c 127.0.0.1:7400,127.0.0.1:7401
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/client"
)

func main() {
	addrs := flag.String("c", "127.0.0.1:7400", "node addresses, comma-separated")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, strings.Split(*addrs, ","), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "config:", err)
		os.Exit(1)
	}
}

// run prints the settings and their changes until ctx ends.
func run(ctx context.Context, addrs []string, out io.Writer) error {
	c, err := client.Dial(ctx, client.Config{Addrs: addrs, Name: "config"})
	if err != nil {
		return err
	}
	defer c.Close()
	s := settings{values: map[string]any{}, out: out}
	options := client.WatchOptions{
		Object: "config",
		Path:   []any{"settings"},
		// Without OnOutage, the watch would end after 10 s without a usable node.
		OnOutage: func(why error) { fmt.Fprintln(os.Stderr, "config: keeping the current settings:", why) },
	}
	for e, err := range c.Watch(ctx, options) {
		if err != nil {
			return err
		}
		switch e.Kind {
		case client.WatchValue:
			s.replace(e.Value)
		case client.WatchChanged:
			s.change(e.Changes)
		}
		// A slow watcher receives client.WatchLagged, followed by the whole value.
	}
	return nil
}

// settings holds the current configuration.
type settings struct {
	values map[string]any
	out    io.Writer
}

// replace applies a complete set of settings, as received at startup or after a failover.
// It skips the settings that have not changed.
func (s settings) replace(picture any) {
	now, _ := picture.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(s.values)) {
		if _, there := now[name]; !there {
			s.set(name, nil)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if s.values[name] != now[name] {
			s.set(name, now[name])
		}
	}
}

// change applies the changes made by one call.
func (s settings) change(changes []client.Change) {
	for _, c := range changes {
		if len(c.Path) == 0 {
			s.replace(c.Value)
		} else if name, ok := c.Path[0].(string); ok {
			s.set(name, c.Value)
		}
	}
}

// set is where a real program would apply a new value. A nil value removes the setting.
func (s settings) set(name string, value any) {
	if value == nil {
		delete(s.values, name)
		fmt.Fprintf(s.out, "%s is gone\n", name)
		return
	}
	s.values[name] = value
	fmt.Fprintf(s.out, "%s = %v\n", name, value)
}
