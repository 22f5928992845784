package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// credentialProcess runs a profile's credential_process, and remembers credentials that don't
// expire. The command may be slow, or prompt for a password, so it must not run for every request.
type credentialProcess struct {
	last atomic.Pointer[processOutput]
}

type processOutput struct {
	line  string // the command
	value credentials.Value
}

func (p *credentialProcess) credentials(ctx context.Context, line string) (credentials.Value, error) {
	if last := p.last.Load(); last != nil && last.line == line {
		return last.value, nil
	}
	v, err := fromProcess(ctx, line)
	if err == nil && v.Expiration.IsZero() {
		p.last.Store(&processOutput{line, v})
	}
	return v, err
}

// forgetOnRejection is a transport that makes the process run again once a request has been
// rejected. A node would otherwise need a restart after its keys were rotated.
type forgetOnRejection struct {
	http.RoundTripper
	process *credentialProcess
}

func (t forgetOnRejection) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	switch response.StatusCode {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden: // S3 reports ExpiredToken with 400
		t.process.last.Store(nil)
	}
	return response, nil
}

// fromProcess runs a credential_process. As in the AWS CLI, no shell is involved.
func fromProcess(ctx context.Context, line string) (v credentials.Value, err error) {
	args, err := splitWords(line, runtime.GOOS != "windows")
	if err != nil || len(args) == 0 {
		return v, fmt.Errorf("credential_process: %w", cmp.Or(err, errors.New("the command is empty")))
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second // in case a child of the process keeps its output open
	output, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return v, fmt.Errorf("credential_process %s: %w: %.300q", args[0], err, strings.TrimSpace(string(exit.Stderr)))
	} else if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return v, fmt.Errorf("credential_process: %w", err)
	}
	var printed struct {
		Version                                    int
		AccessKeyID, SecretAccessKey, SessionToken string
		Expiration                                 time.Time
	}
	// The decoder's error is dropped, because it may quote a secret.
	if json.Unmarshal(output, &printed) != nil || printed.Version > 1 || printed.AccessKeyID == "" || printed.SecretAccessKey == "" {
		return v, fmt.Errorf("credential_process %s: expected JSON with Version 1, AccessKeyId and SecretAccessKey, and any Expiration in RFC 3339 format", args[0])
	}
	return credentials.Value{
		AccessKeyID: printed.AccessKeyID, SecretAccessKey: printed.SecretAccessKey, SessionToken: printed.SessionToken, Expiration: printed.Expiration,
	}, nil
}
