package shell

import "fmt"

// Who returns the sender or, without one, whatever else identifies the command's origin.
func (l LogCommand) Who() string {
	switch {
	case l.Sender() != "":
		return l.Sender()
	case l.Session != 0:
		return fmt.Sprintf("session %016x", l.Session)
	case l.Kind == "tick":
		return "timer"
	}
	return "-"
}
