// Command npm writes the project of the npm package, which "make npm" then compiles and packs.
package main

import (
	"fmt"
	"os"

	"github.com/syncsh/syncsh/internal/packaging"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: npm VERSION DIRECTORY")
		os.Exit(2)
	}
	files, err := packaging.NPM(os.Args[1])
	if err == nil {
		err = files.Write(os.Args[2])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "npm:", err)
		os.Exit(1)
	}
}
