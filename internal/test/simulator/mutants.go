package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/syncsh/syncsh/internal/test/mutant"
)

// mutantSeeds is the number of seeds within which each mutant must be detected.
const mutantSeeds = 2000

var (
	mutantNames = flag.String("mutants", "", "plant these bugs, one after the other (names with commas, or all), and play seeds from -seed until each is found")
	oneMutant   = flag.String("mutant", "", "plant this bug and play as asked")
	oneIn       = flag.Int("one-in", 1, "plant only one in so many of the bugs in -mutants")
	turn        = flag.Int("turn", 0, "with -one-in, which of them: consecutive turns cover all bugs")
)

// playMutants handles the -mutant and -mutants flags. It reports whether main should exit.
func playMutants(first, seeds uint64) (done bool, err error) {
	names := mutant.Names()
	switch {
	case *oneMutant == "" && *mutantNames == "":
		return false, nil
	case *oneMutant != "":
		names = []string{*oneMutant}
	case *mutantNames != "all":
		names = strings.Split(*mutantNames, ",")
	}
	for _, name := range names {
		if !slices.Contains(mutant.Names(), name) {
			return false, fmt.Errorf("no bug is named %s", name)
		}
	}
	if !mutant.Built {
		return true, runWithBugs()
	}
	if *oneMutant != "" {
		mutant.Plant(*oneMutant)
		replay = func(seed uint64) string {
			return fmt.Sprintf("go run ./internal/test/simulator -mutant %s -seed %d -v", *oneMutant, seed)
		}
		return false, nil
	}
	limit := uint64(mutantSeeds)
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "seeds" {
			limit = seeds
		}
	})
	var sample []string
	for i, name := range names {
		if i%*oneIn == *turn%*oneIn {
			sample = append(sample, name)
		}
	}
	return true, findAll(sample, first, limit)
}

// runWithBugs reruns this program with the same arguments and all mutants compiled in.
func runWithBugs() error {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	root := strings.TrimSpace(string(out))
	sources, err := mutant.Sources(func(file string) ([]byte, error) { return os.ReadFile(filepath.Join(root, file)) })
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "syncsh-mutants")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	replace := map[string]string{}
	for file, source := range sources {
		changed := filepath.Join(dir, strings.ReplaceAll(file, "/", "-"))
		if err := os.WriteFile(changed, []byte(source), 0o600); err != nil {
			return err
		}
		replace[filepath.Join(root, file)] = changed
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, overlay, 0o600); err != nil {
		return err
	}
	run := exec.Command("go", append([]string{"run", "-overlay", file, "./internal/test/simulator"}, os.Args[1:]...)...)
	run.Dir = root
	run.Stdout = os.Stdout
	run.Stderr = os.Stderr
	if err := run.Run(); err != nil {
		return fmt.Errorf("with planted bugs: %w", err)
	}
	return nil
}

// findAll prints a table of the seed and the check that detected each mutant.
func findAll(names []string, first, seeds uint64) error {
	found, last := 0, loadLastSeeds()
	fmt.Printf("%-20s %6s  %s\n", "planted bug", "seed", "found by")
	for _, name := range names {
		mutant.Plant(name)
		seed, by := last.find(name, first, seeds)
		mutant.Plant("")
		if by == "" {
			fmt.Printf("%-20s %6s  NOT FOUND within %d seeds\n", name, "-", seeds)
			continue
		}
		found++
		fmt.Printf("%-20s %6d  %s\n", name, seed, by)
	}
	fmt.Printf("%d of %d planted bugs found within %d seeds\n", found, len(names), seeds)
	if found < len(names) {
		return errors.New("not all planted bugs were found")
	}
	return nil
}

// find returns the lowest failing seed and the check that it violated. After a failure, it
// waits for any lower seeds that are still running on other CPUs.
func find(first, seeds uint64) (seed uint64, by string) {
	playAll(first, seeds, func(s uint64, err error) bool {
		if by == "" || s < seed {
			seed, by = s, err.Error()
			if f, ok := errors.AsType[*failure](err); ok {
				by = string(f.check)
				if f.check == ownInvariant {
					by += ": " + strings.SplitN(f.err.Error(), "\n", 2)[0]
				}
			}
		}
		return false
	})
	return seed, by
}
