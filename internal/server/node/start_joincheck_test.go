package node

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/secure"
	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/test/memnet"
)

const strangerWords = "has no running member at the addresses in --join"

// startShop starts a cluster of three, and kills one follower, whose address is then free. It returns the configuration of that node.
func startShop(t *testing.T) (shop []*Node, dead Config) {
	t.Helper()
	shop, _ = startThree(t, nil)
	for i, n := range shop {
		var leads bool
		onLoop(n, func(l *loop) { leads = l.replica.IsLeader() })
		if !leads {
			n.Kill()
			return append(shop[:i], shop[i+1:]...), n.cfg
		}
	}
	t.Fatal("no node follows")
	return nil, Config{}
}

// The first node of a new cluster gets the address of a neighbour's dead member. It waits, and says why, whatever its
// join name resolves to meanwhile. The new cluster then follows the advice, and starts with a key of its own.
func TestNewClusterIsNotAbsorbed(t *testing.T) {
	effort.Long(t)
	memnet.Test(t, func(t *testing.T) {
		network := memnet.Of(t)
		_, dead := startShop(t)
		addrs := append([]string{dead.Addr}, memnet.Addrs(t, 2)...)
		var log logLines
		var hosts []*memnet.Host
		var blog []*Node
		for i, addr := range addrs {
			hosts = append(hosts, network.Host(addr))
			network.Name("blog", hosts...)
			blog = append(blog, startUntilCleanup(t, Config{
				Name: fmt.Sprint("blog", i), Addr: addr, Data: t.TempDir(), Expect: 3, Join: []string{fmt.Sprint("blog:", memnet.Port)},
				Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
			}))
			awaitReason(t, blog[i], strangerWords)
		}
		time.Sleep(time.Minute)
		for _, n := range blog {
			if n.Cluster() != "" || !strings.Contains(n.RefusesToJoin(), strangerWords) {
				t.Errorf("%s is in the cluster %q, and refuses to join because %q", n.Name(), n.Cluster(), n.RefusesToJoin())
			}
		}
		if got := strings.Count(log.String(), strangerWords); got != len(blog) {
			t.Errorf("got %d warnings, want one for each node:\n%s", got, &log)
		}

		key := keyFile(t, "", secure.NewKey())
		for _, n := range blog {
			n.Kill()
		}
		for i, n := range blog {
			blog[i] = startUntilCleanup(t, Config{Name: n.Name(), Addr: addrs[i], Data: t.TempDir(), Expect: 3, Join: n.cfg.Join, KeyFile: key})
		}
		for _, n := range blog {
			await(t, n)
		}
	})
}

// A replacement that keeps --expect rejoins if a join address leads to a member, or if it lists no other node.
// Otherwise it waits, and rejoins without that flag.
func TestReplacementThatKeepsExpect(t *testing.T) {
	effort.Long(t)
	for _, c := range []struct {
		name  string
		join  []string // names of hosts
		waits bool
	}{
		{"a member and a stale address", []string{"gone", "member"}, false},
		{"no address", nil, false},
		{"its own name", []string{"seed"}, false},
		{"only a stale address", []string{"gone"}, true},
	} {
		memnet.Run(t, c.name, func(t *testing.T) {
			network := memnet.Of(t)
			shop, dead := startShop(t)
			network.Name("member", network.Host(shop[0].Addr()))
			network.Name("seed", network.Host(dead.Addr))
			cfg := Config{Name: "seed", Addr: dead.Addr, Data: t.TempDir(), Expect: 3}
			for _, host := range c.join {
				cfg.Join = append(cfg.Join, fmt.Sprint(host, ":", memnet.Port))
			}
			n := startUntilCleanup(t, cfg)
			if c.waits {
				awaitReason(t, n, "remove --expect")
				n.Kill()
				cfg.Expect = 0
				n = startUntilCleanup(t, cfg)
			}
			await(t, n)
			if n.Cluster() != shop[0].Cluster() || n.RefusesToJoin() != "" {
				t.Errorf("the replacement is in cluster %s, want %s; it says %q", n.Cluster(), shop[0].Cluster(), n.RefusesToJoin())
			}
		})
	}
}

// Nodes are configured as in the Kubernetes manifest. A pod loses its volume, and returns while the service's name
// does not resolve. It rejoins once the name does, without a warning.
func TestPodRejoinsWithTheManifest(t *testing.T) {
	effort.Long(t)
	manifest, err := os.ReadFile("../../../contrib/kubernetes/syncsh.yaml")
	if err != nil {
		t.Fatal(err)
	}
	variable := func(name string) string {
		return string(regexp.MustCompile(`name: SYNCSH_` + name + `, value: "(.*)"`).FindSubmatch(manifest)[1])
	}
	expect, _ := strconv.Atoi(variable("EXPECT"))
	service, port, _ := strings.Cut(variable("JOIN"), ":")
	memnet.Test(t, func(t *testing.T) {
		network := memnet.Of(t)
		var log logLines
		key := keyFile(t, "", secure.NewKey())
		hosts := make([]*memnet.Host, expect)
		pods := make([]*Node, expect)
		startPod := func(i int) {
			name := fmt.Sprint("syncsh-", i)
			advertise := strings.NewReplacer("$(SYNCSH_NAME)", name, "$(NAMESPACE)", "default").Replace(variable("ADVERTISE"))
			network.Name(strings.TrimSuffix(advertise, ":"+port), hosts[i])
			ip, _, _ := strings.Cut(hosts[i].Addr(), ":")
			pods[i] = startUntilCleanup(t, Config{
				Name: name, Addr: ip + ":" + port, Advertise: advertise, Data: t.TempDir(), Expect: expect, Join: []string{variable("JOIN")}, KeyFile: key,
				Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
			})
		}
		for i := range pods {
			hosts[i] = network.NewHost()
			startPod(i)
		}
		network.Name(service, hosts...)
		for _, n := range pods {
			await(t, n)
		}
		for i, address := range []string{"its old address", "a new address"} {
			pods[i].Kill()
			if address == "a new address" {
				hosts[i] = network.NewHost()
			}
			network.Name(service)
			startPod(i)
			time.Sleep(3 * time.Second)
			network.Name(service, hosts...)
			await(t, pods[i])
			if got, want := pods[i].Cluster(), pods[2].Cluster(); got != want {
				t.Errorf("at %s, the pod is in cluster %s, want %s", address, got, want)
			}
			awaitNodeStatus(t, pods[i], "a vote", func(s *client.NodeStatus) bool { return s.Role != "learner" })
		}
		if strings.Contains(log.String(), strangerWords) {
			t.Errorf("a pod has warned:\n%s", &log)
		}
	})
}
