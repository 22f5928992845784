package helpers

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// This file has the faults of TestHelpers' long mode, which outlast every timeout of the clients.

const longFault = 3 * client.DefaultTimeout

func (r *helperRun) runLongFaults(random *rand.Rand) {
	r.injectAndRecover(random, []namedFault{
		{"outage", r.killAll},
		{"freeze-all", r.freezeAll},
		{"freeze", func() { r.freeze(r.pickVictim(random)) }},
		{"isolate", func() { r.isolate(r.pickVictim(random)) }},
		{"pause-clients", r.pauseDrivers},
	})
}

// injectAndRecover injects each fault once, in random order. After each, everything must work again.
func (r *helperRun) injectAndRecover(random *rand.Rand, faults []namedFault) {
	for _, i := range random.Perm(len(faults)) {
		r.occupyWorkers(random, 0.5)
		began := time.Now()
		faults[i].inject()
		r.recordFault(faults[i].name, began)
		r.awaitWorking("the fault "+faults[i].name, recoveryTimeout)
		time.Sleep(4 * pace()) // the drivers return to their gates
	}
}

func (r *helperRun) killAll() {
	r.available.Lock()
	defer r.available.Unlock()
	for _, p := range r.Nodes {
		p.Kill()
	}
	time.Sleep(longFault)
	r.StartAll()
	r.AwaitHealthy(3)
}

func (r *helperRun) freezeAll() {
	r.available.Lock()
	defer r.available.Unlock()
	for _, p := range r.Nodes {
		p.Freeze()
	}
	time.Sleep(longFault)
	for _, p := range r.Nodes {
		p.Signal(syscall.SIGCONT)
	}
	r.AwaitHealthy(3)
}

func (r *helperRun) freeze(p *nodetest.Member) {
	r.avoid(p)
	p.Freeze()
	r.awaitWorkingDuringFault("the freeze of " + p.Name)
	p.Signal(syscall.SIGCONT)
	r.AwaitHealthy(3)
}

// isolate keeps a node from hearing the others, while its clients still reach it.
func (r *helperRun) isolate(p *nodetest.Member) {
	r.avoid(p)
	proxy := r.proxies[slices.Index(r.Nodes, p)]
	proxy.Isolated.Store(true)
	r.Await(p.Name+" to lose contact with the others", func() bool {
		response, err := http.Get("http://" + p.Addr + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode != http.StatusOK
	})
	r.awaitWorkingDuringFault("the isolation of " + p.Name)
	proxy.Isolated.Store(false)
	r.AwaitHealthy(3)
}

// avoid moves the test's own client to another node than p.
func (r *helperRun) avoid(p *nodetest.Member) {
	r.available.Lock()
	defer r.available.Unlock()
	r.must(r.directClient.Use(r.T.Context(), r.proxyAddrs[(slices.Index(r.Nodes, p)+1)%len(r.Nodes)]))
}

// awaitWorkingDuringFault checks that the drivers leave a node that has just failed. It returns
// when the fault has lasted long enough.
func (r *helperRun) awaitWorkingDuringFault(fault string) {
	end := time.Now().Add(longFault)
	r.awaitWorking(fault, longFault-client.DefaultTimeout/2)
	time.Sleep(time.Until(end))
}

func (r *helperRun) pauseDrivers() {
	for _, p := range r.programs {
		r.must(p.Signal(syscall.SIGSTOP))
	}
	time.Sleep(longFault)
	for _, p := range r.programs {
		r.must(p.Signal(syscall.SIGCONT))
	}
}
