//go:build chaos

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/syncsh/syncsh/internal/cli/tty"
	"github.com/syncsh/syncsh/internal/server/backup"
	"github.com/syncsh/syncsh/internal/server/service"
	"github.com/syncsh/syncsh/internal/test/fault"
	"github.com/syncsh/syncsh/persist"
)

const (
	// chaosEnv is the environment variable that holds the fault injection seed. If it is set,
	// the node executes fault commands from standard input and exits at EOF, so that it can't
	// outlive the test that started it.
	chaosEnv = "SYNCSH_CHAOS"
	// firstFaultEnv may hold a fault command to execute before the node starts.
	firstFaultEnv = "CHAOS_FIRST_FAULT"
)

var faults fault.Faults

// underFaults injects faults into a node if chaosEnv is set.
func underFaults(conf *service.Config) {
	text, ok := os.LookupEnv(chaosEnv)
	if !ok {
		return
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		fmt.Fprintf(tty.Stderr, "%s=%s: expected a number\n", chaosEnv, text)
		os.Exit(2)
	}
	faults.Disk = fault.NewDisk(persist.OSFS(), seed)
	conf.FS, conf.Now = faults.Disk, faults.Clock.Now
	conf.Print = func(string, string) { faults.Print.Pass() }
	if conf.Backups.Store != nil {
		conf.Backups.Store = gatedStore{conf.Backups.Store}
	}
	obey := func(commands io.Reader) {
		if err := faults.Obey(commands); err != nil {
			fmt.Fprintln(tty.Stderr, err)
			os.Exit(fault.ExitCode)
		}
	}
	obey(strings.NewReader(os.Getenv(firstFaultEnv)))
	go func() {
		obey(os.Stdin)
		os.Exit(fault.ExitCode)
	}()
}

// A gatedStore hangs on command, as a mount does whose server is gone.
type gatedStore struct{ backup.Store }

// Warnings concerns only the settings, so it doesn't access the destination.
func (s gatedStore) Warnings() []string {
	return backup.SettingsWarnings(s.Store)
}

func (s gatedStore) Sub(name string) backup.Store { return gatedStore{s.Store.Sub(name)} }

func (s gatedStore) List(ctx context.Context) ([]backup.File, error) {
	faults.Backups.Pass()
	return s.Store.List(ctx)
}

func (s gatedStore) Put(ctx context.Context, name string, content *io.SectionReader) error {
	faults.Backups.Pass()
	return s.Store.Put(ctx, name, content)
}

func (s gatedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	faults.Backups.Pass()
	return s.Store.Open(ctx, name)
}

func (s gatedStore) Delete(ctx context.Context, name string) error {
	faults.Backups.Pass()
	return s.Store.Delete(ctx, name)
}
