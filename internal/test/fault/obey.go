package fault

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// ExitCode is the exit code after a simulated power cut or the end of the command input.
const ExitCode = 86

var ErrCommand = errors.New("not a fault command")

// Obey executes fault commands from r, one per line, until EOF:
//
//	disk ok             clear all disk faults
//	disk slow MIN MAX   delay each sync by MIN to MAX milliseconds
//	disk fail           fail each sync with EIO, losing unsynced writes
//	disk full           fail with ENOSPC when a file would grow
//	clock MS            set the wall clock MS milliseconds ahead
//	power               lose unsynced writes and exit
func Obey(r io.Reader, d *Disk, c *Clock) error {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if err := obey(lines.Text(), d, c); err != nil {
			return err
		}
	}
	return lines.Err()
}

func obey(line string, d *Disk, c *Clock) error {
	var low, high int64
	has := func(format string, numbers ...any) bool {
		_, err := fmt.Sscanf(line+"\n", format+"\n", numbers...)
		return err == nil
	}
	switch {
	case line == "disk ok":
		d.Heal()
	case has("disk slow %d %d", &low, &high) && low <= high:
		d.Slow(time.Duration(low)*time.Millisecond, time.Duration(high)*time.Millisecond)
	case line == "disk fail":
		d.FailSyncs()
	case line == "disk full":
		d.Fill()
	case has("clock %d", &low):
		c.Set(time.Duration(low) * time.Millisecond)
	case line == "power":
		d.PowerCut(func() { os.Exit(ExitCode) })
	default:
		return fmt.Errorf("%w: %q", ErrCommand, line)
	}
	return nil
}
