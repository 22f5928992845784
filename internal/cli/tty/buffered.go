package tty

import (
	"bufio"
	"errors"
	"io"
	"os"
)

// Buffered passes standard output to the print function, buffered unless it is a terminal.
func Buffered(print func(io.Writer) error) error {
	if Is(os.Stdout) {
		return print(Stdout)
	}
	w := bufio.NewWriter(os.Stdout)
	return errors.Join(print(w), w.Flush())
}
