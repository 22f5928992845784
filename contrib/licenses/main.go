// Command licenses prints the licenses of the modules in the syncsh binary, for its packages.
package main

import (
	"fmt"
	"os"

	"github.com/syncsh/syncsh/internal/packaging"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: licenses OS...")
		os.Exit(2)
	}
	text, err := packaging.Licenses(os.Args[1:]...)
	if err == nil {
		_, err = os.Stdout.WriteString(text)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}
