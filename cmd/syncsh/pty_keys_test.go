package main

import "testing"

// Pressing Delete or Ctrl-Space never exits the REPL. The test also runs in a terminal that reports
// a width of 0 columns, as some do.
func TestTerminalKeysThatDoNotExit(t *testing.T) {
	const del, left = "\x1b[3~", "\x1b[D"
	for _, columns := range []uint16{80, 0} {
		p, cmd := startREPLWithWidth(t, columns)
		p.awaitText(prompt)
		p.typeKeys("\x00")
		p.typeKeys("ab\x01" + del + del + del + "42*1901" + left + left + left + del + "\r")
		p.awaitText("4242\n")
		p.awaitText(prompt)
		p.typeKeys(`print("sta" .. "rt") sleep(0.3)` + "\r")
		p.awaitText("start\n")
		p.typeKeys("\x00")
		p.awaitText(prompt)
		p.typeKeys("6*7*11\r")
		p.awaitText("462\n")
		p.typeKeys("\x04")
		if err := cmd.Wait(); err != nil {
			t.Errorf("%d columns, after Ctrl-D: %v", columns, err)
		}
	}
}
