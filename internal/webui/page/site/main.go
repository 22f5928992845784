//go:build !js

// Command site builds the playground as a static site, with the cluster compiled to
// WebAssembly: go run ./internal/webui/page/site DIR.
package main

import (
	"bytes"
	"compress/gzip"
	_ "embed" // the worker
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/syncsh/syncsh/internal/webui/page"
)

//go:embed worker.js
var worker []byte

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./internal/webui/page/site DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	program, err := build(dir)
	if err != nil {
		return err
	}
	root, err := exec.Command("go", "env", "-json=false", "GOROOT").Output()
	if err != nil {
		return err
	}
	runtime, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "lib", "wasm", "wasm_exec.js"))
	if err != nil {
		return err
	}
	html, _ := page.HTML(page.Site)
	total := 0
	for name, data := range map[string][]byte{"index.html": []byte(html), "worker.js": append(append(runtime, '\n'), worker...), "play.bin": program} {
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o644); err != nil {
			return err
		}
		total += len(data)
	}
	fmt.Printf("%s: %.2f MB of static files, ready to serve\n", dir, float64(total)/1e6)
	return nil
}

// build compiles and compresses the WebAssembly program. Disabling inlining makes it a
// sixth smaller and faster to start, at a tenth less throughput. The result is served as
// play.bin, so that no web server marks it as compressed content for the browser to decode.
func build(dir string) ([]byte, error) {
	file := filepath.Join(dir, "play.wasm")
	defer os.Remove(file)
	cmd := exec.Command("go", "build", "-trimpath", "-tags=playground", "-gcflags=all=-l", "-ldflags", "-s -w", "-o", file, "github.com/syncsh/syncsh/internal/webui/page/site")
	cmd.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, out)
	}
	program, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if err == nil {
		_, err = w.Write(program)
	}
	if err == nil {
		err = w.Close()
	}
	return packed.Bytes(), err
}
