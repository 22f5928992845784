// Command embedded is a web service whose instances form the cluster. They share a visit
// counter, and a lock that lets one instance at a time run the report.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/syncsh/syncsh"
	"github.com/syncsh/syncsh/client"
)

//go:embed *.lua
var scripts embed.FS

func main() {
	cfg := syncsh.Config{Expect: 3, Scripts: scripts, Library: []string{"lock"}}
	flag.StringVar(&cfg.Name, "name", "", "name of this copy")
	flag.StringVar(&cfg.Dir, "data", "", "data directory")
	flag.StringVar(&cfg.Addr, "addr", "127.0.0.1:7400", "address for the other copies")
	peers := flag.String("peers", "", "addresses of all three copies, comma-separated")
	listen := flag.String("http", "127.0.0.1:8080", "address of the service")
	flag.Parse()
	cfg.Join = strings.Split(*peers, ",")

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := serve(ctx, cfg, *listen); err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, cfg syncsh.Config, listen string) error {
	node, err := syncsh.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer node.Shutdown(context.Background())
	c, err := node.Client(ctx)
	if err != nil {
		return err
	}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /visit", func(w http.ResponseWriter, r *http.Request) {
		var visits int
		values, err := c.Call(r.Context(), "visits", "add")
		if err == nil {
			err = client.Scan(values, &visits)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "visit %d, served by %s\n", visits, cfg.Name)
	})
	mux.HandleFunc("POST /report", func(w http.ResponseWriter, r *http.Request) {
		err := c.Hold(r.Context(), "lock", "report", client.HoldOptions{Owner: cfg.Name, Wait: client.NoWait}, func(ctx context.Context, _ int64) error {
			visits, err := c.Get(ctx, "visits", "count")
			if err == nil {
				fmt.Fprintf(w, "%s reports %v visits\n", cfg.Name, visits)
			}
			return err
		})
		if errors.Is(err, client.ErrLocked) {
			http.Error(w, "another copy is running the report", http.StatusConflict)
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})

	server := &http.Server{Addr: listen, Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	defer server.Close()
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-node.Done():
		return node.Err()
	case <-ctx.Done():
		return nil
	}
}
