package helpers

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/test/clienttest"
	"github.com/syncsh/syncsh/internal/test/nodetest"
)

// This file has the part of TestHelpers' long mode that runs on a cluster with a key.

// The permissions of the drivers' user, and those that remain while some are revoked.
var (
	appPermissions     = []string{"call", "as:*"}
	reducedPermissions = []string{"call:probe,counter,rows,election", "as:*"}
)

// requireLogins gives the nodes a cluster key and a certificate, before they start.
func (r *helperRun) requireLogins() {
	r.Key, r.cert = filepath.Join(r.Dir, "cluster.key"), filepath.Join(r.Dir, "cert.pem")
	private := filepath.Join(r.Dir, "private.pem")
	r.Syncsh("keygen", r.Key)
	nodetest.WriteCertificate(r.T, r.cert, private)
	for _, p := range r.Nodes {
		p.Args = append(p.Args, "--key-file", r.Key, "--cert", r.cert, "--cert-key", private)
	}
}

func (r *helperRun) addUsers() {
	r.appSecret = r.addUser("app", appPermissions...)
	r.rootSecret = r.addUser("root", "admin")
}

func (r *helperRun) addUser(name string, permissions ...string) (secret string) {
	secret, err := r.directClient.AddUser(r.T.Context(), name, permissions...)
	r.must(err)
	return secret
}

// runPermissionFaults changes the permissions of the drivers, and removes another user.
func (r *helperRun) runPermissionFaults(random *rand.Rand) {
	r.injectAndRecover(random, []namedFault{
		{"permissions", r.reducePermissions},
		{"removed-user", r.removeUserBehindFrozenFollower},
	})
}

// reducePermissions takes the locks and queues from the drivers until their leases have expired.
// Each change also ends their connections and streams.
func (r *helperRun) reducePermissions() {
	r.must(r.directClient.SetPermissions(r.T.Context(), "app", reducedPermissions...))
	time.Sleep(2 * helperTTL)
	r.must(r.directClient.SetPermissions(r.T.Context(), "app", appPermissions...))
}

// removeUserBehindFrozenFollower removes a user and then stores a value, while a follower is
// frozen. The user's requests wait at that follower, and none may get the value when it thaws.
func (r *helperRun) removeUserBehindFrozenFollower() {
	leader := r.AwaitHealthy(3).Leader
	follower := r.Nodes[slices.IndexFunc(r.Nodes, func(p *nodetest.Member) bool { return p.Name != leader })]
	r.avoid(follower)
	spy := clienttest.HTTPUser{Name: "spy", Secret: r.addUser("spy", "read:vault")}
	r.deploy("vault.lua", `local V = object "vault"
function V.replicated:set(value) self.value = value emit("vault", value) end
function V.query:get() return self.value end`)
	secret := fmt.Sprint("secret-", time.Now().UnixNano())

	paths := []string{"/v1/watch/vault", "/v1/mirror/vault", "/v1/live/vault/get", "/v1/watch?topic=vault&from=0", "/v1/state/vault", "/v1/call/vault/get"}
	paths = slices.Repeat(paths, 3)
	var connections []clienttest.HTTPUser
	for range paths {
		spy.Client = r.newHTTPClient()
		defer spy.Client.CloseIdleConnections()
		if response := spy.Send(r.T.Context(), "GET", r.url(follower.Addr, "/v1/state/vault"), ""); response.Status != http.StatusOK {
			r.T.Fatalf("the user can't read before the removal: %+v", response)
		}
		connections = append(connections, spy)
	}

	follower.Freeze()
	r.must(r.directClient.RemoveUser(r.T.Context(), "spy"))
	r.call("vault", "set", secret)
	var reading sync.WaitGroup
	for i, path := range paths {
		sent := make(chan struct{})
		reading.Go(func() {
			if finds(connections[i], r.T.Context(), secret, r.url(follower.Addr, path), sent) {
				r.T.Errorf("removed: GET %s returned a value that was stored after its user's removal", path)
			}
		})
		<-sent
	}
	follower.Signal(syscall.SIGCONT)
	reading.Wait()
	r.AwaitHealthy(3)
}

// finds reports whether the response to a GET contains text within a few seconds. It closes sent
// once the request has been written, or has failed.
func finds(u clienttest.HTTPUser, ctx context.Context, text, url string, sent chan<- struct{}) bool {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	notify := sync.OnceFunc(func() { close(sent) })
	defer notify()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { notify() }})
	response, err := u.Client.Do(u.Request(ctx, "GET", url, ""))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if strings.Contains(lines.Text(), text) {
			return true
		}
	}
	return false
}
