//go:build linux

package platform

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/internal/test/nodetest"
)

const (
	brokenImage = "syncsh:broken" // pods that use this image never become ready
	podsMax     = 4
)

// kubelet is a fake of the Kubernetes agent that runs pods, which the test's control plane lacks.
// It runs each pod as a process in a chroot with the container image's layout, and reports the
// result of the pod's readiness probe. Pod N has the address 127.0.0.(N+2). Names are resolved
// through /etc/hosts instead of DNS, and a free port is used instead of 7400.
type kubelet struct {
	api   string
	http  *http.Client
	image image
	dir   string // parent of the pods' chroot directories, one per persistent volume claim
	port  string

	unready sync.Map              // names of the pods whose readiness probe must fail
	running map[string]*container // the running containers, keyed by pod UID
}

type container struct {
	*nodetest.Process
	status string // the status that was last reported to the API server
}

type named struct{ Name string }

// pod holds those fields of a Kubernetes Pod that our manifests use.
type pod struct {
	Metadata struct{ Name, Namespace, UID string }
	Spec     struct {
		RestartPolicy string
		Containers    []struct {
			Image   string
			Args    []string
			EnvFrom []struct{ SecretRef named }
			Env     []struct {
				Name, Value string
				ValueFrom   struct{ FieldRef struct{ FieldPath string } }
			}
			VolumeMounts   []struct{ Name, MountPath string }
			ReadinessProbe struct{ HTTPGet struct{ Path string } }
		}
		Volumes []struct {
			Name                  string
			Secret                struct{ SecretName string }
			PersistentVolumeClaim struct{ ClaimName string }
		}
	}
}

func (k *kubelet) request(method, path, body string, result any) error {
	req, err := http.NewRequest(method, k.api+"/api/v1/namespaces/default/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + apiToken}, "Content-Type": {"application/merge-patch+json"}}
	res, err := k.http.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: %v %s", method, path, err, text)
	}
	return json.Unmarshal(text, result)
}

func (k *kubelet) addr(ordinal int) string { return fmt.Sprintf("127.0.0.%d:%s", ordinal+2, k.port) }

func ordinal(p *pod) int {
	n, _ := strconv.Atoi(strings.TrimPrefix(p.Metadata.Name, "syncsh-"))
	return n
}

// run keeps the processes in sync with the pods until ctx ends.
func (k *kubelet) run(ctx context.Context, logf func(string, ...any)) {
	k.running = map[string]*container{}
	for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if err := k.sync(); err != nil {
			logf("kubelet: %v", err)
		}
	}
	for _, c := range k.running {
		c.Kill()
		logf("log of %s:\n%s", c.Name, nodetest.Tail(c.Log(), 20))
	}
}

func (k *kubelet) sync() (errs error) {
	var pods struct{ Items []*pod }
	if err := k.request("GET", "pods", "", &pods); err != nil {
		return err
	}
	exists := map[string]bool{}
	for _, p := range pods.Items {
		exists[p.Metadata.UID] = true
	}
	for uid, c := range k.running {
		if !exists[uid] && c.Pid() == 0 {
			delete(k.running, uid)
		} else if !exists[uid] {
			if c.status != "terminating" {
				c.status = "terminating"
				c.Signal(syscall.SIGTERM)
			}
			// The pod has been deleted, but its process is still running. Start no new pods until
			// that process has exited, because the deleted pod's replacement would use the same
			// address and volume.
			return nil
		}
	}
	for _, p := range pods.Items {
		if k.running[p.Metadata.UID] == nil {
			process, err := k.start(p)
			errs = errors.Join(errs, err)
			if err != nil {
				continue
			}
			k.running[p.Metadata.UID] = &container{Process: process}
		}
		errs = errors.Join(errs, k.reportStatus(p, k.running[p.Metadata.UID]))
	}
	return errs
}

// start prepares a pod's file system and environment, and starts its container.
func (k *kubelet) start(p *pod) (*nodetest.Process, error) {
	root, err := k.mount(p)
	if err != nil {
		return nil, err
	}
	c, vars := p.Spec.Containers[0], map[string]string{"SYNCSH_ADDR": k.addr(ordinal(p))}
	expand := func(s string) string {
		s = regexp.MustCompile(`\$\(\w+\)`).ReplaceAllStringFunc(s, func(ref string) string { return vars[ref[2:len(ref)-1]] })
		return strings.ReplaceAll(s, ":7400", ":"+k.port)
	}
	for _, from := range c.EnvFrom {
		// The error is ignored, because the Secret may be optional and absent.
		secret, _ := k.secret(from.SecretRef.Name)
		for name, value := range secret {
			vars[name] = string(value)
		}
	}
	fields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.namespace": p.Metadata.Namespace}
	for _, v := range c.Env {
		vars[v.Name] = cmp.Or(fields[v.ValueFrom.FieldRef.FieldPath], expand(v.Value))
	}
	var env, args []string
	for name, value := range vars {
		env = append(env, name+"="+value)
	}
	for _, arg := range c.Args {
		args = append(args, expand(arg))
	}
	if c.Image == brokenImage {
		args = []string{"no-such-command"}
	} else if args == nil {
		args = k.image.cmd
	}
	process := k.image.process(root, env, args...)
	process.Name = p.Metadata.Name
	return process, process.Start()
}

func (k *kubelet) secret(name string) (map[string][]byte, error) {
	var secret struct{ Data map[string][]byte }
	err := k.request("GET", "secrets/"+name, "", &secret)
	return secret.Data, err
}

// mount prepares the directory that the pod is chrooted into, and returns its path. It writes the
// image's files and the pod's Secrets there. The directory is named after the pod's persistent
// volume claim, so the data survives when the pod is replaced.
func (k *kubelet) mount(p *pod) (root string, err error) {
	files := map[string][]byte{"/etc/nsswitch.conf": []byte("hosts: files\n")}
	for i := range podsMax {
		files["/etc/hosts"] = fmt.Appendf(files["/etc/hosts"], "127.0.0.%d syncsh-%d.syncsh.default.svc.cluster.local syncsh\n", i+2, i)
	}
	paths := map[string]string{}
	for _, m := range p.Spec.Containers[0].VolumeMounts {
		paths[m.Name] = m.MountPath
	}
	for _, v := range p.Spec.Volumes {
		if name := v.PersistentVolumeClaim.ClaimName; name != "" && paths[v.Name] == "/data" {
			// Only the claim's metadata is needed. Every Kubernetes object has the same metadata
			// fields, so the Go type for pods can decode them.
			var claim pod
			err = errors.Join(err, k.request("GET", "persistentvolumeclaims/"+name, "", &claim))
			root = filepath.Join(k.dir, claim.Metadata.UID)
			continue
		}
		secret, missing := k.secret(v.Secret.SecretName)
		err = errors.Join(err, missing)
		for name, content := range secret {
			files[paths[v.Name]+"/"+name] = content
		}
	}
	if err != nil || root == "" {
		return "", cmp.Or(err, errors.New("no claim is mounted at /data"))
	}
	err = k.image.unpack(root)
	for path, content := range files {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(root+path), 0o755), os.WriteFile(root+path, content, 0o644))
	}
	return root, err
}

// reportStatus sends a pod's status to the API server, if the status has changed.
func (k *kubelet) reportStatus(p *pod, c *container) error {
	phase, ready := "Running", "False"
	_, unready := k.unready.Load(p.Metadata.Name)
	switch probe := p.Spec.Containers[0].ReadinessProbe.HTTPGet.Path; {
	case c.Pid() == 0 && p.Spec.RestartPolicy == "Never":
		phase = "Failed"
		if strings.Contains(c.Crash().Error(), "(exit status 0)") {
			phase = "Succeeded"
		}
	case c.Pid() != 0 && probe != "" && !unready:
		if res, err := k.http.Get("http://" + k.addr(ordinal(p)) + probe); err == nil {
			res.Body.Close()
			if res.StatusCode == http.StatusOK {
				ready = "True"
			}
		}
	}
	status := fmt.Sprintf(`{"metadata": {"uid": %q}, "status": {"phase": %q, "conditions": [{"type": "Ready", "status": %q}]}}`, p.Metadata.UID, phase, ready)
	if status == c.status {
		return nil
	}
	err := k.request("PATCH", "pods/"+p.Metadata.Name+"/status", status, new(pod))
	if err == nil {
		c.status = status
	}
	return err
}
