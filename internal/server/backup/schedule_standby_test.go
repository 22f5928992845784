package backup

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A restrictedStore refuses one kind of request, at the top or in the subdirectories, and counts its writes.
type restrictedStore struct {
	Store
	refused string // such as "write" or "log write"
	prefix  string
	writes  *int
}

func (s restrictedStore) check(request string) error {
	if s.prefix+request == s.refused {
		return errors.New("access denied")
	}
	return nil
}

func (s restrictedStore) Sub(name string) Store {
	return restrictedStore{s.Store.Sub(name), s.refused, "log ", s.writes}
}

func (s restrictedStore) Put(ctx context.Context, name string, content *io.SectionReader) error {
	if err := s.check("write"); err != nil {
		return err
	}
	*s.writes++
	return s.Store.Put(ctx, name, content)
}

func (s restrictedStore) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	if err := s.check("read"); err != nil {
		return nil, 0, err
	}
	return s.Store.Open(ctx, name)
}

func (s restrictedStore) Delete(ctx context.Context, name string) error {
	if err := s.check("delete"); err != nil {
		return err
	}
	return s.Store.Delete(ctx, name)
}

// A standby node raises an alarm for each permission that it would lack after a takeover, and clears it once it has them.
// It leaves no file behind, and writes only after its start and once in each busy interval.
func TestStandbyProbesItsPermissions(t *testing.T) {
	r := newScheduleCluster(t, 1)
	s, cluster, writes := r.schedules[0], r.awaitSettled().Cluster, 0
	log := r.store.Location(Timeline{cluster, 1}.String())
	r.check(os.Mkdir(log, 0o700))
	r.check(os.WriteFile(r.store.Location(".probe-"+s.node.ID().String()+partialSuffix), nil, 0o600)) // as a crash leaves it
	standBy := func(refused string) (alarms string) {
		s.Store = restrictedStore{Store: r.store.Dir, refused: refused, writes: &writes}
		s.standBy(t.Context(), r.now)
		for _, a := range r.awaitSettled().Nodes[0].Alarms {
			alarms += a.Name + ": " + a.Text
		}
		return alarms
	}
	for _, refused := range []string{"write", "read", "delete", "log write", "log read", "log delete"} {
		want := "backup_failed: this node could not take over the backups: " + strings.TrimPrefix(refused, "log ")
		if got := standBy(refused); !strings.HasPrefix(got, want) {
			t.Errorf("without %s: got the alarms %q, want %q", refused, got, want)
		}
	}
	if got := standBy(""); got != "" {
		t.Errorf("with all permissions: %s", got)
	}
	for _, dir := range []string{r.store.Location(""), log} {
		if left, _ := filepath.Glob(filepath.Join(dir, ".probe*")); len(left) > 0 {
			t.Errorf("the probes left %v", left)
		}
	}

	for i, step := range []struct {
		busy    bool
		elapsed time.Duration
		writes  int
	}{{false, time.Hour, 0}, {true, 0, 2}, {true, time.Minute, 0}, {false, time.Hour, 0}, {true, 0, 2}, {false, time.Hour, 0}} {
		if step.busy {
			r.write()
		}
		r.now = r.now.Add(step.elapsed)
		writes = 0
		standBy("")
		if writes != step.writes {
			t.Errorf("step %d: %d writes, want %d", i, writes, step.writes)
		}
	}
}
