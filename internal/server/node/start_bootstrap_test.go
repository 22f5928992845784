package node

import (
	"errors"
	"testing"

	"github.com/syncsh/syncsh/internal/wire"
)

// A blank node with Expect 1 needs no other's consent to bootstrap, so a silent join address must stop it.
func TestBootstrapBesideSilentAddress(t *testing.T) {
	const self, other = "10.0.0.1:7400", "10.0.0.2:7400"
	member := answer{welcome: wire.Welcome{Cluster: "c"}}
	for name, c := range map[string]struct {
		cfg     Config
		cluster string
		answers []answer
		silent  int
		refused bool
	}{
		"a silent address":          {cfg: Config{Expect: 1, Join: []string{self, other}}, silent: 1, refused: true},
		"and a blank node":          {cfg: Config{Expect: 1, Join: []string{other}}, answers: []answer{{}}, silent: 1, refused: true},
		"and a member":              {cfg: Config{Expect: 1, Join: []string{other}}, answers: []answer{member}, silent: 1},
		"only blank nodes":          {cfg: Config{Expect: 1, Join: []string{other}}, answers: []answer{{}}},
		"its own address, with NAT": {cfg: Config{Expect: 1, Join: []string{self}}, silent: 1},
		"a member with data":        {cfg: Config{Expect: 1, Join: []string{other}}, cluster: "c", silent: 1},
		"one of three":              {cfg: Config{Expect: 3, Join: []string{other}}, silent: 1},
	} {
		n := &Node{cfg: c.cfg, advertise: self}
		n.cfg.Names = FlagNames
		n.cluster.Store(&c.cluster)
		if err := n.bootstrapsBlindly(c.answers, c.silent); errors.Is(err, ErrRefused) != c.refused {
			t.Errorf("%s: got %v, want a refusal: %v", name, err, c.refused)
		}
	}
}
