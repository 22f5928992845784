//go:build linux

package platform

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// recipe returns the first block of commands in a section of contrib/README.md that contains text.
func recipe(t *testing.T, heading, text string) string {
	t.Helper()
	_, section, _ := strings.Cut(nodetest.MustReadFile(t, sourceRoot+"/contrib/README.md"), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for block := range strings.SplitSeq("\n"+section, "\n\n") {
		if strings.HasPrefix(block, "    ") && strings.Contains(block, text) {
			return strings.ReplaceAll("\n"+block, "\n    ", "\n") + "\n"
		}
	}
	t.Fatalf("the section %q has no commands with %q", heading, text)
	return ""
}

// TestPlatformGuest follows the recipes of contrib/README.md, with the packages of make dist.
func TestPlatformGuest(t *testing.T) {
	requirePlatformRun(t, "chroot", "mmdebstrap", "mkfs.ext4", "qemu-system-x86_64", "docker-compose")
	g := startGuest(t)
	g.put(t, nodetest.Artifact(t, "syncsh_*_amd64.deb"), "syncsh.deb")
	g.put(t, nodetest.Artifact(t, "syncsh-*-manylinux*x86_64.whl"), "syncsh.whl")
	g.put(t, nodetest.Artifact(t, "syncsh-*.tgz"), "syncsh.tgz")
	// The suite install tests pip and npm, so the clients are only unpacked.
	g.run(t, `sudo apt install -y /share/syncsh.deb
		sudo python3 -m zipfile -e /share/syncsh.whl /usr/lib/python3/dist-packages
		sudo python3 -m compileall -q /usr/lib/python3/dist-packages/syncsh
		mkdir -p node_modules/syncsh
		tar -xzf /share/syncsh.tgz --strip-components=1 -C node_modules/syncsh`)

	t.Run("Compose", func(t *testing.T) { testComposeRecipe(t, g) })
	t.Run("systemd", func(t *testing.T) { testSystemdRecipe(t, g) })
}

// otherHosts starts n2 and n3 with the configuration of n1, but outside its unit.
const otherHosts = `for i in 2 3; do
	sudo systemd-run --unit n$i --uid syncsh -p StateDirectory=n$i -p EnvironmentFile=/etc/syncsh/node.env \
		env -u SYNCSH_BACKUP_TO syncsh node --name n$i --addr 10.0.0.$i:7400 --data /var/lib/n$i --key-file /etc/syncsh/cluster.key
done`

// printLimits prints the quota, and the age and size of the first node's history, from a status in JSON.
const (
	printLimits = `python3 -c '
import json, sys
node = json.load(sys.stdin)["nodes"][0]
print(node["memory"][0]["limit"] >> 20, "MiB", node["history_seconds"] // 86400, "d", node["history_bytes"] // 10**9, "GB")'`
	shippedLimits = "256 MiB 7 d 2 GB"
)

func testSystemdRecipe(t *testing.T, g *guest) {
	const admin = "export SYNCSH_KEY_FILE=cluster.key SYNCSH_CONNECT=10.0.0.1:7400\n"
	g.run(t, "for i in 1 2 3; do sudo ip address add 10.0.0.$i/32 dev lo; done")
	g.run(t, recipe(t, "systemd", "keygen")+recipe(t, "systemd", "systemctl enable")+otherHosts)
	g.expect(t, "the first call", recipe(t, "systemd", "user add"), "1")

	// Only n1 has a destination, so a backup shows that the sandbox can write there.
	g.expect(t, "a backup outlasts the service", admin+`
		sudo timeout 120 sh -c 'until ls /mnt/backups/syncsh/*.snap; do sleep 2; done'
		sudo systemctl stop syncsh
		sudo syncsh verify /mnt/backups/syncsh
		sudo systemctl start syncsh
		syncsh call counter inc`, "2")
	g.expect(t, "the limits", admin+"syncsh status --wait 2m --json | "+printLimits, shippedLimits)
	checkRestarts(t, g, admin)
	g.expect(t, "removal stops the node, and keeps its data and key", `sudo apt remove -y syncsh
		sudo sh -c 'ls /etc/syncsh/cluster.key /var/lib/syncsh/*.wal'
		systemctl show --value -p ActiveState syncsh`, "inactive")
}

// unitFunctions defines "unit PROPERTY", which prints a property of the node's unit, and
// "await COMMAND...", which repeats a command until it succeeds.
const unitFunctions = `unit() { systemctl show --value -p "$1" syncsh; }
await() {
	for _ in $(seq 120); do "$@" && return; sleep 1; done
	sudo journalctl -n 30 -u syncsh >&2
	return 1
}
`

// checkRestarts checks after which events systemd starts the node again. Each pause outlasts the
// unit's RestartSec. In the end the node is running, but has been removed from its cluster.
func checkRestarts(t *testing.T, g *guest, admin string) {
	prelude := admin + unitFunctions
	g.expect(t, "the node keeps serving after SIGHUP", prelude+`
		pid=$(unit MainPID)
		sudo systemctl kill -s HUP syncsh
		sleep 7
		test "$(unit MainPID)" = "$pid"
		syncsh call counter inc`, "3")
	g.expect(t, "a gateway keeps serving after SIGHUP", prelude+`
		echo 0123456789abcdef0123456789abcdef >token.secret
		site=$(syncsh user add site call:counter.inc 'as:visitor:*' --key-file cluster.key -c 10.0.0.1:7400)
		sudo systemd-run --unit gateway --setenv SYNCSH_CONNECT="$site" syncsh gateway --audience shop --secret-file "$PWD/token.secret"
		await curl -fs http://127.0.0.1:8080/readyz
		sudo systemctl kill -s HUP gateway
		sleep 2
		code=$(curl -s -o /dev/null -w '%{http_code}' http://127.0.0.1:8080/readyz)
		sudo systemctl stop gateway
		printf '\n%s\n' "$code"`, "200")
	g.expect(t, "a start is retried until the host has its address", prelude+`
		sudo systemctl stop syncsh
		sudo ip address del 10.0.0.1/32 dev lo
		sudo systemctl start --no-block syncsh
		failed() { test "$(unit SubState) $(unit ExecMainStatus)" = "auto-restart 2"; }
		await failed
		sudo ip address add 10.0.0.1/32 dev lo
		await systemctl is-active syncsh
		syncsh call counter inc`, "4")
	g.expect(t, "a node that refuses its data stays down", prelude+`
		sudo systemctl stop syncsh
		sudo cp /var/lib/syncsh/identity identity.whole
		sudo truncate -s -1 /var/lib/syncsh/identity
		sudo systemctl start --no-block syncsh
		await systemctl is-failed syncsh
		started=$(unit InvocationID)
		sleep 7
		test "$(unit InvocationID)" = "$started"
		echo "$(unit ActiveState) $(unit ExecMainStatus)"`, "failed 78")
	g.expect(t, "it starts once its data is repaired", prelude+`
		sudo cp identity.whole /var/lib/syncsh/identity
		sudo systemctl start syncsh
		syncsh status --wait 2m --tolerates 1
		syncsh call counter inc`, "5")
	g.expect(t, "a removed node is not restarted", prelude+`
		knows() { sudo journalctl "_PID=$(unit MainPID)" | grep 'was removed from the cluster'; }
		started=$(unit InvocationID)
		syncsh member remove n1 -c 10.0.0.2:7400
		await knows
		sleep 7
		test "$(unit InvocationID)" = "$started"
		sudo systemctl stop syncsh
		sudo systemctl start --no-block syncsh
		await knows
		started=$(unit InvocationID)
		sleep 7
		test "$(unit InvocationID)" = "$started"
		echo running`, "running")
}

// prepareCompose gives the guest what it can't download: Compose, the result of the Dockerfile's
// build stage, and an application's image.
func prepareCompose(t *testing.T, g *guest) {
	compose, err := exec.LookPath("docker-compose")
	nodetest.NoError(t, err)
	g.put(t, compose, "docker-compose")
	_, lastStage, _ := strings.Cut(nodetest.MustReadFile(t, sourceRoot+"/contrib/docker/Dockerfile"), "FROM scratch")
	nodetest.NoError(t, os.WriteFile(g.share+"/Dockerfile", []byte("FROM scratch AS build\nCOPY stage /\nFROM scratch"+lastStage), 0o644))
	g.put(t, sourceRoot+"/contrib/docker/compose.yaml", "compose.yaml")
	g.put(t, sourceRoot+"/.dockerignore", ".dockerignore")
	g.run(t, `sudo install -D -t /usr/libexec/docker/cli-plugins /share/docker-compose
		install -D -t src/contrib/docker /share/Dockerfile /share/compose.yaml
		install -t src /share/.dockerignore
		install -D -t src/stage/out/bin /usr/bin/syncsh
		install -D -t src/stage/out/licenses /usr/share/doc/syncsh/THIRD_PARTY_LICENSES
		install -D -t src/stage/etc/ssl/certs /etc/ssl/certs/ca-certificates.crt
		mkdir -m 700 src/stage/out/data

		libraries=$(ldd /usr/bin/python3 /usr/lib/python3.*/lib-dynload/_ssl.* | grep -o '/lib[^ ]* ' | sort -u)
		tar -ch /usr/bin/python3 /usr/lib/python3.* /usr/lib/python3/dist-packages/syncsh $libraries |
			docker import -c 'CMD ["/usr/bin/python3", "-c", "from syncsh import *; print(Counter(Cluster()).inc())"]' - shop`)
}

// inCompose returns to the directory and the login with which the recipe for Compose ended.
const inCompose = "cd src/contrib/docker\nlogin=$(cat ~/login)\n"

func testComposeRecipe(t *testing.T, g *guest) {
	prepareCompose(t, g)
	g.run(t, "cd src"+recipe(t, "Docker", "docker build")+recipe(t, "Docker", "compose up")+`echo "$login" >~/login`)
	hostCalls := recipe(t, "Docker", "node -e")
	g.expect(t, "a call from a container", inCompose+recipe(t, "Docker", "docker run"), "1")
	g.expect(t, "calls from the host", inCompose+hostCalls, "2\n3")
	g.expect(t, "the limits", inCompose+"docker compose exec n1 syncsh status --json | "+printLimits, shippedLimits)

	g.expect(t, "calls after the leader is killed", inCompose+`
		docker compose exec n1 syncsh transfer n1 || true # it may lead already
		docker compose kill n1`+hostCalls, "4\n5")
	g.expect(t, "the health check fails without a quorum", inCompose+`
		docker compose kill n2
		timeout 120 sh -c 'until docker ps --filter health=unhealthy | grep n3; do sleep 5; done'
		docker compose start
		docker compose exec n1 syncsh status --wait 2m`+hostCalls, "6\n7")

	// Two backups would discard the old state if the node kept no history.
	g.expect(t, "putting an object back", inCompose+`
		admin() { sudo syncsh "$@" --key-file cluster.key -c 127.0.0.1:7400; }
		sleep 2
		before=$(date -u +%FT%TZ)
		sleep 2
		admin call counter inc 1000
		admin deploy kv
		for i in 1 2; do
			admin eval 'for i = 1, 20 do kv:set("page", ("x"):rep(60000)) end'
			admin backup ~/$i.snap
		done`+strings.Replace(recipe(t, "Docker", "--at 14:04"), "14:04", "$before", 1)+hostCalls, "8\n9")

	checkPowerCut(t, g)
	g.run(t, inCompose+"docker compose down")
}

// checkPowerCut cuts the power while an application increments the counter. The containers must
// come back by themselves, with every call that was acknowledged.
func checkPowerCut(t *testing.T, g *guest) {
	const calls = 100
	// sync saves the keys and images, which a real host would have written long before.
	g.start(t, inCompose+`sync
		SYNCSH_CONNECT=${login%@*}@127.0.0.1:7400 SYNCSH_CA_FILE=tls.crt python3 -u -c '
from syncsh import Cluster, Counter
counter = Counter(Cluster())
while True:
    print(counter.inc())'`)
	g.await(t, func() bool { return strings.Count(g.read("stdout"), "\n") >= calls })
	g.cutPower(t)
	results := strings.Fields(g.read("stdout"))
	acknowledged, err := strconv.Atoi(results[len(results)-1])
	nodetest.NoError(t, err)

	got := g.run(t, inCompose+`
		sudo syncsh status --wait 5m --tolerates 1 --key-file cluster.key -c 127.0.0.1:7400 >&2
		docker compose exec n1 syncsh call counter get`)
	if got != fmt.Sprint(acknowledged) && got != fmt.Sprint(acknowledged+1) { // one call may have been in flight
		t.Fatalf("after the power cut the counter is %s, but %d was acknowledged", got, acknowledged)
	}
	t.Logf("ok: after a power cut the counter is %s, and %d was acknowledged", got, acknowledged)
}
