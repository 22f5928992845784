// Command genzones writes scripts/lib/zones.lua, the time zone rules of the module syncsh.cron.
// It reads an installed IANA time zone database:
//
//	go run ./scripts/genzones /usr/share/zoneinfo
package main

import (
	"log"
	"os"

	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/zones"
)

const output = "scripts/lib/zones.lua"

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: genzones DIR")
	}
	rules, err := zones.Read(os.DirFS(os.Args[1]))
	if err != nil {
		log.Fatalf("%s: %v", os.Args[1], err)
	}
	shipped := zones.BuiltIn()
	if rules.Before(shipped) {
		log.Fatalf("%s has release %s, but %s already has %s", os.Args[1], rules.Release, output, shipped.Release)
	}
	for _, s := range zones.Update([]command.Script{{Source: shipped.Source}}, rules) {
		if err := os.WriteFile(output, []byte(s.Source), 0o644); err != nil {
			log.Fatal(err)
		}
	}
	log.Printf("%s has release %s", output, rules.Release)
}
