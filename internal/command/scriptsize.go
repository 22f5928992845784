package command

import "fmt"

// ScriptBytesMax is the highest value of the setting script_bytes. Parsing takes many times a file's
// size in memory, so whoever reads a larger script should refuse it before that.
const ScriptBytesMax = 1 << 20

// OversizedScript returns the message for a file of more than ScriptBytesMax.
func OversizedScript(file string) string {
	return fmt.Sprintf("%s:1:1: the script has more than %d bytes, which is the highest value of the setting script_bytes", file, ScriptBytesMax)
}
