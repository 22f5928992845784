package tty

import "os"

// HasPipedInput reports whether standard input is a file that is not empty, or a pipe with unread
// data. It neither blocks nor consumes anything.
func HasPipedInput() bool {
	info, err := os.Stdin.Stat()
	if err != nil {
		return false
	}
	if info.Mode().IsRegular() {
		return info.Size() > 0
	}
	return info.Mode()&os.ModeNamedPipe != 0 && isReadable(os.Stdin)
}
