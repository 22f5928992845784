package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// Every SYNCSH_* variable that the files in contrib set must correspond to a flag of syncsh node,
// and its value must be valid for that flag.
func TestContrib(t *testing.T) {
	assignment := regexp.MustCompile(`\bSYNCSH_([A-Z_]+)(?:: ?|=|, value: |\n)"?([^\s"}]*[^\s,"}]|)`)
	for _, file := range []string{"systemd/syncsh.service", "systemd/node.env", "docker/Dockerfile", "docker/compose.yaml", "kubernetes/syncsh.yaml", "README.md"} {
		text, err := os.ReadFile("../../contrib/" + file)
		if err != nil {
			t.Fatal(err)
		}
		found := assignment.FindAllStringSubmatch(string(text), -1)
		for _, m := range found {
			name := strings.ToLower(strings.ReplaceAll(m[1], "_", "-"))
			if name == "connect" || name == "ca-file" || name == "to" { // these are for clients
				continue
			}
			if err := newNode().Flags().Set(name, m[2]); err != nil && m[2] != "" {
				t.Errorf("%s: %s: %v", file, m[0], err)
			}
		}
		if len(found) < 2 {
			t.Errorf("%s sets %d variables", file, len(found))
		}
	}
}

// rolloutWithFakes is a shell script that runs rollout.sh against a fake kubectl. The fake reports
// the PodDisruptionBudget given in $BUDGET, and a single pod that runs an outdated revision.
// Evicting the pod creates the file $EVICTED, and from then on the pod is reported as up to date.
const rolloutWithFakes = `
kubectl() {
	case "$*" in
	*poddisruptionbudget*) printf %s "$BUDGET" ;;
	*statefulset*) echo 1,1,new,1,default ;;
	*eviction*) : >"$EVICTED" ;;
	*) if [ -e "$EVICTED" ]; then echo syncsh-0 2 new True; else echo syncsh-0 1 old True; fi ;;
	esac
}
sleep() { :; }
. ../../contrib/kubernetes/rollout.sh
`

// rollout.sh relies on a Kubernetes PodDisruptionBudget to keep a quorum of nodes running. The
// script must refuse to evict any pod if that budget is missing, selects other pods, or allows more
// than one pod to be unavailable.
func TestRolloutRequiresBudget(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("rollout.sh is a shell script")
	}
	for budget, safe := range map[string]bool{
		`1,{"app.kubernetes.io/name":"syncsh"},`: true,
		``:                                       false,
		`2,{"app.kubernetes.io/name":"syncsh"},`: false,
		`1,{"app.kubernetes.io/name":"other"},`:  false,
	} {
		evictedFile := filepath.Join(t.TempDir(), "evicted")
		cmd := exec.Command("/bin/sh", "-c", rolloutWithFakes)
		// PATH names no real directory, so that the script can never run the real kubectl.
		cmd.Env = []string{"PATH=/nonexistent", "BUDGET=" + budget, "EVICTED=" + evictedFile}
		out, err := cmd.CombinedOutput()
		_, statErr := os.Stat(evictedFile)
		if (err == nil) != safe || (statErr == nil) != safe || strings.Contains(string(out), "PodDisruptionBudget") == safe {
			t.Errorf("budget %q: %v, evicted: %v\n%s", budget, err, statErr == nil, out)
		}
	}
}

// While the StatefulSet scales down, a surplus pod must not make up for one that is not ready.
func TestRolloutWaitsForEveryPod(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("rollout.sh is a shell script")
	}
	cmd := exec.Command("/bin/sh", "-c", `
kubectl() {
	case "$*" in
	*poddisruptionbudget*) printf %s '1,{"app.kubernetes.io/name":"syncsh"},' ;;
	*statefulset*) echo 1,1,new,1,default ;;
	*) echo "$PODS" ;;
	esac
}
sleep() { echo waited; PODS='syncsh-0 1 new True'; }
. ../../contrib/kubernetes/rollout.sh`)
	cmd.Env = []string{"PATH=/nonexistent", "PODS=syncsh-0 1 new False\nsyncsh-1 2 new True"}
	out, err := cmd.CombinedOutput()
	if want := "0 of 1 pods are up to date and ready\nwaited\n1 of 1 pods are up to date and ready\n"; err != nil || string(out) != want {
		t.Errorf("%v\n%s", err, out)
	}
}
