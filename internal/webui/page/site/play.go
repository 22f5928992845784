//go:build js

// Command site runs in a web worker and serves the page, as `syncsh play` does over HTTP.
package main

import (
	"context"
	"math/rand/v2"
	"syscall/js"

	"github.com/syncsh/syncsh/internal/webui/play"
)

func main() {
	p, err := play.New(play.Default(), rand.Uint64())
	if err != nil {
		panic(err) // the scripts are embedded, so this is a bug
	}
	js.Global().Call("answers", js.FuncOf(func(_ js.Value, args []js.Value) any {
		id, request := args[0], args[1].String()
		go func() {
			answer := p.Ask(context.Background(), []byte(request))
			js.Global().Call("postMessage", []any{id, string(answer)})
		}()
		return nil
	}))
	select {}
}
