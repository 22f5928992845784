package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
)

// probe checks that a node may write, read and delete wherever it would after a takeover: in the store, whose
// listing is files, and in the cluster's log. A directory of the log may belong to another node's user.
func probe(ctx context.Context, root Store, files []File, cluster, node string) error {
	name := ".probe-" + node // a restore passes over hidden files
	if err := probeFile(ctx, root, name); err != nil {
		return err
	}
	if len(timelinesIn(files, cluster)) == 0 {
		return nil
	}
	return probeFile(ctx, openTimeline(root, newestTimeline(files, cluster)), name)
}

func probeFile(ctx context.Context, s Store, name string) error {
	const content = "probe\n"
	put := func() error {
		return s.Put(ctx, name, io.NewSectionReader(strings.NewReader(content), 0, int64(len(content))))
	}
	err := put()
	if errors.Is(err, fs.ErrExist) && s.Delete(ctx, name+partialSuffix) == nil { // the node was killed during a probe
		err = put()
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", s.Location(name), err)
	}
	r, _, unreadable := s.Open(ctx, name)
	if unreadable == nil {
		_, unreadable = io.Copy(io.Discard, r)
		r.Close()
	}
	if err := s.Delete(ctx, name); err != nil {
		return fmt.Errorf("delete %s: %w", s.Location(name), err)
	}
	if unreadable != nil {
		return fmt.Errorf("read %s: %w", s.Location(name), unreadable)
	}
	return nil
}
