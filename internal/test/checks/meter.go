package main

import (
	"crypto/rand"
	"os/exec"
	"sync"
	"time"
)

// samplePackage is from the standard library, so that the cost of compiling it doesn't change with this project.
const samplePackage = "encoding/xml"

// samplesPerB is the ratio of a cold make build to the compilation of samplePackage. Measure it again when the build
// step of a run with an empty build cache strays from 1 B.
const samplesPerB = 270

// A meter estimates B without a cold build. A host's speed drifts, so the estimate is the mean of many samples.
type meter struct {
	sample func() time.Duration

	mu    sync.Mutex
	sum   time.Duration
	count int
}

// secondsPerB takes another sample, and returns the estimate.
func (m *meter) secondsPerB() float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.count == 0 {
		m.sample() // this one may also compile the package's imports
	}
	m.sum += m.sample()
	m.count++
	return m.sum.Seconds() / float64(m.count) * samplesPerB
}

// timeSampleCompile returns the CPU time of compiling samplePackage as make build would.
func timeSampleCompile() time.Duration {
	// -D changes no code, but a new value misses the build cache.
	cmd := exec.Command("go", "build", "-gcflags="+samplePackage+"=-dwarf=false -D=/"+rand.Text(), samplePackage)
	cmd.Env = append(cmd.Environ(), "GOGC=400")
	if out, err := cmd.CombinedOutput(); err != nil {
		panic("the standard library doesn't compile: " + err.Error() + "\n" + string(out))
	}
	return cpuOf(cmd)
}
