package s3

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// idleTimeout is how long a transfer may stall. It matches the AWS CLI; tests shorten it.
var idleTimeout = time.Minute

// keepAlive is how long a connection waits for the next request. It outlasts the usual --backup-delay, and
// is short enough that a service or a firewall rarely drops the connection first.
const keepAlive = 15 * time.Second

// limitIdleTime makes every request of a transport fail once it stalls, in either direction.
func limitIdleTime(t *http.Transport) {
	dial, timeout := t.DialContext, idleTimeout
	t.IdleConnTimeout = keepAlive
	t.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return idleConn{conn, timeout}, nil
	}
}

// idleConn extends both deadlines on every read or write, because during an upload a read
// is already blocked waiting for the response.
type idleConn struct {
	net.Conn
	timeout time.Duration
}

func (c idleConn) Read(p []byte) (int, error) {
	c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(p)
}

func (c idleConn) Write(p []byte) (int, error) {
	c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}

// download reads an object, and resumes after a broken or stalled response. minio-go retries
// only until the header has arrived.
type download struct {
	io.ReadCloser // the current response
	get           func(minio.GetObjectOptions) (io.ReadCloser, minio.ObjectInfo, http.Header, error)
	info          minio.ObjectInfo // its Size is -1 if unknown
	offset        int64
}

func (d *download) Read(p []byte) (int, error) {
	for attempt := 1; ; attempt++ {
		n, err := d.ReadCloser.Read(p)
		d.offset += int64(n)
		if n > 0 || err == nil {
			return n, nil // the next Read will hit the error again
		}
		if err == io.EOF && d.offset < d.info.Size { // a response without a length can end anywhere
			err = io.ErrUnexpectedEOF
		}
		if err == io.EOF || attempt == attempts {
			return 0, err
		}
		if err := d.resume(); err != nil {
			return 0, err
		}
	}
}

// resume requests the rest of the same version of the object.
func (d *download) resume() error {
	d.Close()
	var o minio.GetObjectOptions
	o.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	if d.info.ETag != "" {
		o.Set("If-Match", `"`+d.info.ETag+`"`)
	}
	body, info, header, err := d.get(o)
	if err != nil {
		return err
	}
	if !d.isRest(info, header.Get("Content-Range")) {
		body.Close()
		return fmt.Errorf("resume download at byte %d: the response is not the rest of the object", d.offset)
	}
	d.ReadCloser = body
	return nil
}

// isRest reports whether a response continues the download. A proxy may ignore the requested
// range, and send the whole object.
func (d *download) isRest(response minio.ObjectInfo, contentRange string) bool {
	if d.info.ETag == "" && response.ETag != "" { // what came first was not the object, but perhaps a proxy's page
		return false
	}
	if response.Size >= 0 && d.info.Size >= 0 {
		return response.Size == d.info.Size-d.offset
	}
	return d.offset == 0 || strings.HasPrefix(contentRange, fmt.Sprintf("bytes %d-", d.offset))
}
