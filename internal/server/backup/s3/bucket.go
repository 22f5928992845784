package s3

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// These variables meet a bucket's or a service's requirements. The AWS CLI has only flags for
// encryption. Its profiles do have an addressing style, but one that was set for other tools must
// not move the backups of a node that works without it.
const (
	encryptionVariable = "SYNCSH_S3_ENCRYPTION"
	kmsKeyVariable     = "SYNCSH_S3_KMS_KEY_ID"
	addressingVariable = "SYNCSH_S3_ADDRESSING"
)

// uploadEncryption returns the server-side encryption that uploads ask for, or nil for the bucket's default.
func uploadEncryption() (encrypt.ServerSide, error) {
	switch kind, key := os.Getenv(encryptionVariable), os.Getenv(kmsKeyVariable); {
	case kind == "aws:kms":
		return encrypt.NewSSEKMS(key, nil)
	case kind != "" && kind != "AES256":
		return nil, fmt.Errorf("%s=%q: expected AES256 or aws:kms", encryptionVariable, kind)
	case key != "":
		return nil, fmt.Errorf("%s requires %s=aws:kms", kmsKeyVariable, encryptionVariable)
	case kind == "AES256":
		return encrypt.NewSSE(), nil
	}
	return nil, nil
}

// initialEncryption asks for encryption only in the request that begins an upload. Amazon rejects the
// headers in the request that completes a multipart upload, and minio-go omits them there only for
// Amazon's own host names. A transport can't remove them, because they are signed.
type initialEncryption struct {
	encrypt.ServerSide
	begun atomic.Bool
}

// Read implements minio.PutObjectOptions.Progress, which receives the content as it is sent.
func (e *initialEncryption) Read(sent []byte) (int, error) {
	e.begun.Store(true)
	return len(sent), nil
}

// Marshal implements encrypt.ServerSide. Retries of a request reuse its headers.
func (e *initialEncryption) Marshal(header http.Header) {
	if !e.begun.Load() {
		e.ServerSide.Marshal(header)
	}
}

// addressing returns whether requests name the bucket in the host name or in the path.
func addressing(endpoint *url.URL) (minio.BucketLookupType, error) {
	switch style := os.Getenv(addressingVariable); style {
	case "":
		return minio.BucketLookupAuto, nil
	case "path":
		return minio.BucketLookupPath, nil
	case "virtual":
		if net.ParseIP(endpoint.Hostname()) != nil {
			return 0, fmt.Errorf("%s=virtual requires an endpoint with a host name, not the address %s", addressingVariable, endpoint.Hostname())
		}
		return minio.BucketLookupDNS, nil
	default:
		return 0, fmt.Errorf("%s=%q: expected virtual or path", addressingVariable, style)
	}
}
