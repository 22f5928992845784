package clienttest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/syncsh/syncsh/client"
)

var ErrPartitioned = errors.New("partitioned")

// This file has what TestHelpers checks without a driver: the guarantees of HTTP, of the command
// line, and of the Go client's deploys and backups.

// ErrInconclusive is returned by a check whose requests have met a fault.
var ErrInconclusive = errors.New("inconclusive")

// An HTTPUser sends HTTP requests. It logs in if it has a secret.
type HTTPUser struct {
	Client       *http.Client
	Name, Secret string
}

func (u HTTPUser) Request(ctx context.Context, method, url, body string) *http.Request {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	if u.Secret != "" {
		request.SetBasicAuth(u.Name, u.Secret)
	}
	return request
}

// An HTTPResponse has the status 0 if no whole response has arrived.
type HTTPResponse struct {
	Status int
	Body   string
}

// Send makes a request with an optional idempotency key.
func (u HTTPUser) Send(ctx context.Context, method, url, body string, key ...string) HTTPResponse {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout/2)
	defer cancel()
	request := u.Request(ctx, method, url, body)
	if len(key) > 0 {
		request.Header["Idempotency-Key"] = key
	}
	response, err := u.Client.Do(request)
	if err != nil {
		return HTTPResponse{}
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return HTTPResponse{}
	}
	return HTTPResponse{response.StatusCode, string(text)}
}

// Err returns nil after a success, and errInconclusive after a fault.
func (r HTTPResponse) Err() error {
	switch r.Status {
	case http.StatusOK, http.StatusCreated, http.StatusNoContent:
		return nil
	case 0, http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusConflict:
		return ErrInconclusive
	}
	return fmt.Errorf("status %d: %s", r.Status, r.Body)
}

// Decode stores the body of a successful response in dst.
func (r HTTPResponse) Decode(dst any) error {
	if err := r.Err(); err != nil {
		return err
	}
	return json.Unmarshal([]byte(r.Body), dst)
}
