package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/syncsh/syncsh/client"
	"github.com/syncsh/syncsh/internal/command"
	"github.com/syncsh/syncsh/internal/jsonvalue"
	"github.com/syncsh/syncsh/internal/wire"
)

// resultBytesMax limits one call's result in a response.
const resultBytesMax = wire.FrameBytesMax

// callLine returns the call as a line of a batch.
func callLine(o Options) ([]byte, error) {
	call, err := client.EncodeArgs(append([]any{o.Object, o.Method}, o.Args...)...)
	if err != nil {
		return nil, err
	}
	return jsonvalue.AppendExact(nil, call)
}

// post sends batches of Pipeline calls over HTTP until the run ends. Each call is recorded
// with the latency of its batch.
func (w *worker) post(ctx context.Context, addr string, transport *http.Transport) {
	defer w.r.open.Done()
	line, err := callLine(w.r.o)
	if err != nil {
		w.failed(0, err)
		return
	}
	body := bytes.Repeat(append(line, '\n'), w.r.o.Pipeline)
	h := http.Client{Transport: transport, Timeout: w.r.o.Timeout}
	for !w.r.stopped.Load() {
		began := time.Now()
		acked, err := postBatch(ctx, &h, addr, body)
		took := time.Since(began)
		w.mu.Lock()
		w.acked += uint64(acked)
		if !w.r.stopped.Load() {
			w.inWindow += uint64(acked)
		}
		_ = w.latency.RecordValues(min(int64(took/time.Microsecond), latencyMax), int64(acked)) // min keeps the value in range
		w.mu.Unlock()
		w.failed(w.r.o.Pipeline-acked, err)
		if err != nil && acked == 0 {
			time.Sleep(pauseRefused)
		}
	}
}

func (w *worker) failed(n int, err error) {
	if err == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	code := client.CodeOf(err)
	w.errors[code] += uint64(n)
	w.last = err
	if code.Outcome() == command.Unknown {
		w.unknown += uint64(n)
	}
}

// postBatch sends a batch and returns the error of the last call that failed.
func postBatch(ctx context.Context, h *http.Client, addr string, body []byte) (acked int, err error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/v1/calls", bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	answer, err := h.Do(r)
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return 0, &client.Error{Code: client.CodeNoLeader, Message: "not sent: " + err.Error()}
	}
	if err != nil {
		return 0, &client.Error{Code: client.CodeTimeout, Message: err.Error()}
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, resultBytesMax)
	for lines.Scan() {
		if bytes.HasPrefix(lines.Bytes(), []byte(`{"values"`)) {
			acked++
			continue
		}
		var p struct{ Code, Detail string }
		if json.Unmarshal(lines.Bytes(), &p) != nil {
			p.Detail = fmt.Sprintf("%s: %s", answer.Status, lines.Text())
		}
		code, known := command.ParseCode(p.Code)
		if !known {
			code = client.CodeBadArgument
		}
		err = &client.Error{Code: code, Message: p.Detail}
	}
	if lines.Err() != nil {
		return acked, &client.Error{Code: client.CodeTimeout, Message: lines.Err().Error()}
	}
	if sent := bytes.Count(body, []byte("\n")); err == nil && acked < sent {
		err = &client.Error{Code: client.CodeTimeout, Message: fmt.Sprintf("%s: the response has results for %d of %d calls", answer.Status, acked, sent)}
	}
	io.Copy(io.Discard, answer.Body)
	return acked, err
}
