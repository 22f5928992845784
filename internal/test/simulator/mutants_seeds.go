package main

import (
	"encoding/json"
	"os"
	"path/filepath"
)

// lastSeeds has the seed that last found each mutant. A search can take 2,000 seeds, so that one is tried first.
// A change to the simulator makes the seeds stale, so they are in the user's cache and not in the source.
type lastSeeds map[string]uint64

func lastSeedsFile() string {
	cache, _ := os.UserCacheDir()
	return filepath.Join(cache, "syncsh-mutants.json")
}

// loadLastSeeds ignores errors, as does save: a seed that is lost is only searched for again.
func loadLastSeeds() lastSeeds {
	seeds := lastSeeds{}
	text, _ := os.ReadFile(lastSeedsFile())
	json.Unmarshal(text, &seeds)
	return seeds
}

func (s lastSeeds) save() {
	text, _ := json.Marshal(s)
	os.WriteFile(lastSeedsFile(), text, 0o644)
}

// find is like the function find, for the planted mutant with the given name.
func (s lastSeeds) find(name string, first, seeds uint64) (seed uint64, by string) {
	if last, ok := s[name]; ok && last >= first && last < first+seeds {
		if seed, by = find(last, 1); by != "" {
			return seed, by
		}
	}
	if seed, by = find(first, seeds); by != "" {
		s[name] = seed
		s.save()
	}
	return seed, by
}
