//go:build linux

package platform

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/nodetest"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

const (
	apiToken = "test"
	manifest = "contrib/kubernetes/syncsh.yaml"
)

// kube is a Kubernetes control plane that listens on loopback. It embeds *cluster only to reuse
// that type's helpers for running syncsh commands against the pods.
type kube struct {
	*nodetest.Cluster
	kubelet *kubelet
}

func startKubernetes(t *testing.T) *kube {
	k, addrs := &kube{Cluster: &nodetest.Cluster{T: t, Dir: t.TempDir()}}, wiretest.Addrs(t, 4)
	port := func(i int) string { _, p, _ := net.SplitHostPort(addrs[i]); return p }
	start := func(command string) {
		words := strings.Fields(strings.ReplaceAll(command, "DIR", k.Dir))
		p := &nodetest.Member{}
		p.Name, p.Binary, p.Args = words[0], words[0], words[1:]
		p.MustStart(t)
		k.Nodes = append(k.Nodes, p)
		t.Cleanup(func() { p.Kill() })
	}
	api, etcd := "https://"+addrs[0], "http://"+addrs[1]
	nodetest.CommandOutput(t, k.Dir, nil, nodetest.Binary, "cert", "127.0.0.1")
	nodetest.NoError(t, os.WriteFile(k.Dir+"/tokens", []byte(apiToken+",admin,1,system:masters\n"), 0o600))
	nodetest.NoError(t, os.WriteFile(k.Dir+"/config", fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}], "users": [{"name": "u", "user": {"token": %q}}],
		"clusters": [{"name": "c", "cluster": {"server": %q, "certificate-authority": "tls.crt"}}]}`, apiToken, api), 0o600))
	k.Env = []string{"KUBECONFIG=" + k.Dir + "/config", "KUBECACHEDIR=" + k.Dir + "/cache"}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(nodetest.MustReadFile(t, k.Dir+"/tls.crt")))
	k.kubelet = &kubelet{api: api, image: readImage(t), dir: t.TempDir(), port: port(3),
		http: &http.Client{Timeout: wiretest.Patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	k.Env = append(k.Env, "SYNCSH_CONNECT="+k.kubelet.addr(0), "SYNCSH_TIMEOUT="+wiretest.Patience.String())

	start("etcd --data-dir DIR/etcd --unsafe-no-fsync --listen-client-urls " + etcd + " --advertise-client-urls " + etcd + " --listen-peer-urls http://" + addrs[2])
	start("kube-apiserver --etcd-servers " + etcd + " --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none --secure-port " + port(0) +
		" --tls-cert-file DIR/tls.crt --tls-private-key-file DIR/tls.key --token-auth-file DIR/tokens --service-cluster-ip-range 10.96.0.0/24" +
		" --service-account-issuer " + api + " --service-account-key-file DIR/tls.crt --service-account-signing-key-file DIR/tls.key" +
		" --disable-admission-plugins ServiceAccount,StorageObjectInUseProtection")
	k.await("the API server", func() bool { return k.kubelet.request("GET", "", "", new(pod)) == nil })
	start("kube-controller-manager --kubeconfig DIR/config --controllers statefulset,disruption,job,garbagecollector --leader-elect=false --secure-port 0")

	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var log strings.Builder
	running.Go(func() {
		k.kubelet.run(ctx, func(format string, args ...any) { fmt.Fprintf(&log, format+"\n", args...) })
	})
	t.Cleanup(func() {
		stop()
		running.Wait()
		if t.Failed() {
			t.Log(nodetest.Tail(log.String(), 100))
		}
	})
	return k
}

func (k *kube) await(what string, ok func() bool) {
	k.T.Helper()
	nodetest.Await(k.T, k.Nodes, k.status, what, ok)
}

func (k *kube) status() *client.Status {
	return nodetest.Status(k.Command("status", "--json", "--timeout", "2s"))
}

// sh runs a shell script in the root directory of the repository, and returns the script's output.
func (k *kube) sh(script string) string {
	k.T.Helper()
	return nodetest.CommandOutput(k.T, sourceRoot, k.Env, "timeout", fmt.Sprint(wiretest.Patience.Seconds()), "sh", "-ec", script)
}

// podFields returns the value of the given field, such as "metadata.uid", for every pod.
func (k *kube) podFields(field string) []string {
	k.T.Helper()
	return strings.Fields(k.sh("kubectl get pods -o jsonpath='{.items[*]." + field + "}'"))
}

func (k *kube) awaitReady(want string) {
	k.T.Helper()
	k.await("readiness "+want, func() bool { return strings.Join(k.podFields("status.conditions[0].status"), " ") == want })
}

// checkRolloutBlocked runs rollout.sh and expects it to get stuck, because Kubernetes refuses to
// evict a pod. At that point the script must print wantProgress, such as "0 of 3", as the number of
// updated pods. The script is killed as soon as isStuck reports that the pods are in the expected
// state.
func (k *kube) checkRolloutBlocked(wantProgress string, isStuck func() bool) {
	k.T.Helper()
	p := &nodetest.Process{Name: "rollout.sh", Binary: "sh", Args: []string{"-c", "exec " + sourceRoot + "/contrib/kubernetes/rollout.sh >&2"}, Env: k.Env}
	nodetest.NoError(k.T, p.Start())
	defer p.Kill()
	p.AwaitLine(k.T, wantProgress+" pods are up to date and ready; Error from server (TooManyRequests)")
	k.await("the rollout to get stuck", isStuck)
}

func TestPlatformKubernetes(t *testing.T) {
	requirePlatformRun(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "chroot", "weed")
	const backups, allReady = "s3://" + s3test.Bucket + "/shop", "True True True"
	aws := s3test.Start(t)
	k := startKubernetes(t)
	k.Syncsh("keygen", k.Dir+"/cluster.key")
	k.Key, k.Env = k.Dir+"/cluster.key", append(k.Env, aws...)
	count := 0
	works := func(step string) {
		t.Helper()
		k.awaitReady(allReady)
		k.Syncsh("status", "--wait", wiretest.Patience.String(), "--tolerates", "1")
		if count++; k.Syncsh("call", "counter", "inc") != fmt.Sprint(count) {
			t.Fatalf("%s: the counter is not %d", step, count)
		}
		t.Log(step, "works")
	}

	k.sh(fmt.Sprintf(`cd %q
		kubectl create secret tls syncsh-tls --cert=tls.crt --key=tls.key
		kubectl create secret generic syncsh-key --from-file=cluster.key
		kubectl create secret generic syncsh-backup --from-literal=SYNCSH_BACKUP_TO=%s --from-literal=%s`, k.Dir, backups, strings.Join(aws, " --from-literal=")))
	// Earlier releases shipped this manifest without the field updateStrategy. To test an upgrade
	// from those releases, first apply the manifest without that field, and then apply the complete
	// manifest.
	k.sh("grep -v updateStrategy " + manifest + " | kubectl apply -f -; kubectl apply --validate=strict -f " + manifest)
	k.awaitReady(allReady)
	k.Syncsh("deploy", "counter")
	works("bootstrap")

	k.sh("kubectl scale statefulset syncsh --replicas=0")
	k.awaitReady("")
	k.sh("kubectl scale statefulset syncsh --replicas=3")
	works("a cold start")

	before := k.podFields("metadata.uid")
	k.kubelet.unready.Store("syncsh-1", true)
	k.await("the budget to be used up", func() bool { return k.sh("kubectl get pdb syncsh -o jsonpath={.status.disruptionsAllowed}") == "0" })
	k.sh("kubectl set image statefulset/syncsh syncsh=syncsh:next")
	k.checkRolloutBlocked("0 of 3", func() bool { return !slices.Contains(k.podFields("metadata.uid"), before[1]) })
	if now := k.podFields("metadata.uid"); !slices.Contains(now, before[0]) || !slices.Contains(now, before[2]) {
		t.Fatal("a ready pod was stopped while another was unready")
	}
	k.kubelet.unready.Clear()
	k.sh("contrib/kubernetes/rollout.sh")
	if images := k.podFields("spec.containers[0].image"); !slices.Equal(images, slices.Repeat([]string{"syncsh:next"}, 3)) {
		t.Fatalf("after the rollout: %v", images)
	}
	works("an update with one pod unready")

	before = k.podFields("metadata.uid")
	k.await("the budget to recover", func() bool { return k.sh("kubectl get pdb syncsh -o jsonpath={.status.disruptionsAllowed}") == "1" })
	k.sh("kubectl set image statefulset/syncsh syncsh=" + brokenImage)
	k.checkRolloutBlocked("0 of 3", func() bool { return slices.Contains(k.podFields("spec.containers[0].image"), brokenImage) })
	k.sh("kubectl rollout undo statefulset/syncsh; contrib/kubernetes/rollout.sh")
	if now := k.podFields("metadata.uid"); !slices.Equal(now[1:], before[1:]) {
		t.Fatal("a bad image or its undo stopped a second pod")
	}
	works("undoing a bad image")

	for range 2 {
		k.sh("kubectl scale statefulset syncsh --replicas=4")
		k.awaitReady(allReady + " True")
		k.Syncsh("member", "remove", "syncsh-3")
		k.sh("kubectl scale statefulset syncsh --replicas=3; kubectl delete pvc data-syncsh-3")
		works("scaling up and down")
	}

	k.Syncsh("backup", backups)
	lost := k.status().Cluster
	k.sh(recipe(t, "Restore on Kubernetes", "restore.yaml"))
	works("the README's restore")
	if k.status().Cluster == lost {
		t.Error("the old cluster is still running")
	}
}
