package main

import "testing"

// Pressing Delete or Ctrl-Space never exits the REPL. The test also runs in a terminal that reports
// a width of 0 columns, as some do.
func TestTerminalKeysThatDoNotExit(t *testing.T) {
	const del, left = "\x1b[3~", "\x1b[D"
	for _, columns := range []uint16{80, 0} {
		p, cmd := sitAt(t, columns)
		p.sees(prompt)
		p.types("\x00")
		p.types("ab\x01" + del + del + del + "42*1901" + left + left + left + del + "\r")
		p.sees("4242\n")
		p.sees(prompt)
		p.types(`print("sta" .. "rt") sleep(0.3)` + "\r")
		p.sees("start\n")
		p.types("\x00")
		p.sees(prompt)
		p.types("6*7*11\r")
		p.sees("462\n")
		p.types("\x04")
		if err := cmd.Wait(); err != nil {
			t.Errorf("%d columns, after Ctrl-D: %v", columns, err)
		}
	}
}
