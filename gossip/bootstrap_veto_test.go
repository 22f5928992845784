package gossip

import (
	"strings"
	"testing"
)

// decideAfterPublishing returns a node's first decision that publishes nothing, and its metadata by then.
func decideAfterPublishing(b *Bootstrap, name string, self Meta, members ...Member) (Decision, Meta) {
	for {
		d := b.Decide(name, self, members)
		if d.Kind != Publish {
			return d, self
		}
		self = d.Meta
	}
}

// A veto keeps a node from promising, and an observer's binds the voters that heed it. Neither outlasts its reason.
func TestVetoWithholdsTheBootstrap(t *testing.T) {
	voter := Meta{ID: 1, Addr: "n1:7400", Expect: 1}
	b := NewBootstrap(BootstrapState{})
	b.Veto = "the destination is used"
	if d, meta := decideAfterPublishing(b, "n1", voter); d.Kind != Wait || d.Reason != b.Veto || meta.Promise != "" {
		t.Fatalf("with its own veto, the voter decides %+v", d)
	}
	b.Veto, b.HeedsVetoes = "", true

	observing := NewBootstrap(BootstrapState{})
	observer := Member{Name: "o1", Alive: true, Meta: Meta{ID: 2, Addr: "o1:7400", Observer: true}}
	for _, veto := range []string{"the destination is used", ""} {
		observing.Veto = veto
		_, observer.Meta = decideAfterPublishing(observing, "o1", observer.Meta)
		encoded, err := observer.Meta.encode()
		if err == nil {
			observer.Meta, err = decodeMeta(encoded)
		}
		d, _ := decideAfterPublishing(b, "n1", voter, observer)
		if err != nil || (d.Kind == Found) != (veto == "") || (veto != "" && !strings.Contains(d.Reason, "o1")) {
			t.Errorf("with the observer's veto %q, the voter decides %+v (%v)", veto, d, err)
		}
	}
}

// A node that replaces a member finds its cluster's backups sooner than the cluster. It must not advise a restore meanwhile.
func TestVetoAwaitsTheJoinAddresses(t *testing.T) {
	b := NewBootstrap(BootstrapState{})
	b.Veto = "the destination is used"
	for _, b.Seeking = range []bool{true, false} {
		d, meta := decideAfterPublishing(b, "n1", Meta{ID: 1, Addr: "n1:7400", Expect: 1})
		if d.Kind != Wait || meta.Promise != "" || (d.Reason == b.Veto) == b.Seeking {
			t.Errorf("with Seeking %v, the voter decides %+v", b.Seeking, d)
		}
	}
}
