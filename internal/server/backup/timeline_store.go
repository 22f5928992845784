package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/syncsh/syncsh/internal/server/piece"
	"github.com/syncsh/syncsh/persist"
)

// Beside its pieces, a timeline has small files as markers.
const (
	// beginSuffix follows the time at which the timeline began, in Unix milliseconds.
	beginSuffix = ".begin"
	// hostSuffix follows a time at which a node began to upload. The file describes that node.
	hostSuffix = ".host"
	// endMarker sorts after all other files, so a listing that lacks it has ended early. It holds the time of the
	// timeline's beginning, whose marker such a listing lacks too.
	endMarker = "end"

	markerBytesMax = 512
)

// pieceBytesMax bounds the file that is read as a piece. A piece has a few megabytes, and at most one large entry.
const pieceBytesMax = 256 << 20

// A timelineStore is a timeline's subdirectory.
type timelineStore struct {
	Store
	Timeline
}

func openTimeline(root Store, l Timeline) timelineStore {
	return timelineStore{root.Sub(l.String()), l}
}

// contents is the listing of a timeline.
type contents struct {
	pieces []Piece // sorted by sortPieces
	begin  int64   // the time of the earliest marker, or 0 if there is none
	signed int64   // the time of the latest marker of a host, or 0
	files  []File  // all that are not pieces

	hasEnd    bool  // the listing has the endMarker
	truncated error // set if it lacks that marker, although the store has it
}

// contents lists the timeline, and checks that the listing is complete.
func (s timelineStore) contents(ctx context.Context) (contents, error) {
	c, err := s.list(ctx)
	if err != nil || c.hasEnd {
		return c, err
	}
	text, err := s.readMarker(ctx, endMarker)
	if errors.Is(err, fs.ErrNotExist) || isRefused(err) { // S3 may refuse to say that a file is missing
		return c, nil
	} else if err != nil {
		return c, err
	}
	if c, err = s.list(ctx); err == nil && !c.hasEnd { // it may have been written since the first listing
		begin, _ := strconv.ParseInt(text, 10, 64) // 0 is unknown
		c.begin = cmp.Or(c.begin, begin)
		c.truncated = fmt.Errorf("the listing of %s ends early, as some S3 services' do after many delete markers", s.Location(""))
	}
	return c, err
}

func (s timelineStore) list(ctx context.Context) (c contents, err error) {
	files, err := s.List(ctx)
	if err != nil {
		return c, fmt.Errorf("list %s: %w", s.Location(""), err)
	}
	for _, f := range files {
		if p, ok := parsePiece(f); ok {
			c.pieces = append(c.pieces, p)
			continue
		}
		c.files = append(c.files, f)
		c.hasEnd = c.hasEnd || f.Name == endMarker
		c.signed = max(c.signed, markerTime(f.Name, hostSuffix))
		if ms := markerTime(f.Name, beginSuffix); ms > 0 && (c.begin == 0 || ms < c.begin) {
			c.begin = ms
		}
	}
	sortPieces(c.pieces)
	return c, nil
}

// markerTime returns the time in the name of a marker with the given suffix, or 0 for any other name.
func markerTime(name, suffix string) int64 {
	digits, ok := strings.CutSuffix(name, suffix)
	ms, err := strconv.ParseInt(digits, 10, 64)
	if !ok || err != nil {
		return 0
	}
	return ms
}

func (s timelineStore) readMarker(ctx context.Context, name string) (string, error) {
	var text []byte
	r, _, err := s.Open(ctx, name)
	if err == nil {
		defer r.Close()
		text, err = io.ReadAll(io.LimitReader(r, markerBytesMax))
	}
	if err != nil {
		return "", fmt.Errorf("read %s: %w", s.Location(name), err)
	}
	return strings.TrimSpace(string(text)), nil
}

func (s timelineStore) put(ctx context.Context, name string, content []byte) error {
	if err := s.Put(ctx, name, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))); err != nil {
		return fmt.Errorf("write %s: %w", s.Location(name), err)
	}
	return nil
}

// mark writes the markers of the beginning and the end, if a listing lacks them.
func (s timelineStore) mark(ctx context.Context, listed contents, begin int64) (err error) {
	if listed.begin == 0 {
		err = s.put(ctx, fmt.Sprint(begin, beginSuffix), []byte(s.Cluster+"\n"))
	}
	if err == nil && !listed.hasEnd {
		err = s.put(ctx, endMarker, fmt.Appendln(nil, begin))
	}
	return err
}

func (s timelineStore) sign(ctx context.Context, ms int64, uploader string) error {
	return s.put(ctx, fmt.Sprint(ms, hostSuffix), []byte(uploader+"\n"))
}

// sum depends on the cluster, so that a piece which was copied from another cluster's log is corrupt.
func (s timelineStore) sum(content []byte) uint64 {
	return xxh3.HashSeed(content, xxh3.HashString(s.Cluster))
}

// write stores one or more consecutive frames as a piece.
func (s timelineStore) write(ctx context.Context, frames ...piece.Frame) (Piece, error) {
	p := Piece{After: frames[0].After, Last: frames[len(frames)-1].Last}
	parts := make([][]byte, len(frames))
	for i, f := range frames {
		parts[i] = f.Bytes
		p.Clock = max(p.Clock, f.Clock)
	}
	content := parts[0]
	if len(parts) > 1 {
		content = bytes.Join(parts, nil)
	}
	p.Sum = s.sum(content)
	p.Size = int64(len(content))
	return p, s.put(ctx, p.String(), content)
}

// read returns a piece's frames. It returns persist.ErrDamage only if all listed bytes have arrived.
func (s timelineStore) read(ctx context.Context, p Piece) ([]piece.Frame, error) {
	location := s.Location(p.String())
	if p.Size > pieceBytesMax {
		return nil, &persist.DamageError{File: location, Reason: "it is too large for a piece of the log"}
	}
	content, err := s.download(ctx, p)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", location, err)
	}
	if s.sum(content) != p.Sum {
		// The size counts only here, since a service that compresses or encrypts may list another one.
		if err := CompareSizes(int64(len(content)), p.Size); err != nil {
			return nil, fmt.Errorf("read %s: %w", location, err)
		}
		return nil, &persist.DamageError{File: location, Reason: "checksum mismatch"}
	}
	frames, err := piece.Split(content)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", location, err)
	}
	if len(frames) == 0 || frames[0].After != p.After || frames[len(frames)-1].Last != p.Last {
		return nil, &persist.DamageError{File: location, Reason: "it holds other entries than its name says"}
	}
	return frames, nil
}

func (s timelineStore) download(ctx context.Context, p Piece) ([]byte, error) {
	r, _, err := s.Open(ctx, p.String())
	if err != nil {
		return nil, err
	}
	defer r.Close()
	content := bytes.NewBuffer(make([]byte, 0, max(p.Size, 0)+bytes.MinRead))
	_, err = content.ReadFrom(io.LimitReader(r, pieceBytesMax+1))
	return content.Bytes(), cmp.Or(err, ctx.Err())
}

// A fetched is the result of reading a piece.
type fetched struct {
	frames []piece.Frame
	err    error
}

// readAll reads pieces, up to the given number at a time. Unless that is above 1, it starts no goroutine.
func (s timelineStore) readAll(ctx context.Context, pieces []Piece, parallel int) []fetched {
	results := make([]fetched, len(pieces))
	var readers sync.WaitGroup
	slots := make(chan struct{}, max(parallel, 0))
	for i, p := range pieces {
		if parallel <= 1 {
			results[i].frames, results[i].err = s.read(ctx, p)
			continue
		}
		slots <- struct{}{}
		readers.Go(func() {
			results[i].frames, results[i].err = s.read(ctx, p)
			<-slots
		})
	}
	readers.Wait()
	return results
}

func isDamage(err error) bool { return errors.Is(err, persist.ErrDamage) }

// isRefused reports whether the store has responded that it won't hand out a file, as for an archived one.
// Both a directory and a bucket respond with fs.ErrPermission.
func isRefused(err error) bool { return errors.Is(err, fs.ErrPermission) }

// isLost reports whether a file is of no use to a restore at present.
func isLost(err error) bool { return isDamage(err) || isRefused(err) }

// isRuledOut reports whether a file is missing, corrupt or archived. Only then may a backup be given up.
func isRuledOut(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || isDamage(err) || errors.Is(err, ErrArchived)
}
