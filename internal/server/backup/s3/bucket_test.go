package s3

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/syncsh/syncsh/internal/server/backup/s3/s3test"
	"github.com/syncsh/syncsh/internal/test/effort"
)

// dialOnly connects the stores that are opened from now on to the mock, whatever host they name. No
// name is resolved.
func dialOnly(t *testing.T, mock *s3test.Mock) {
	original := minio.DefaultTransport
	t.Cleanup(func() { minio.DefaultTransport = original })
	minio.DefaultTransport = func(bool) (*http.Transport, error) {
		return &http.Transport{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, strings.TrimPrefix(mock.URL, "http://"))
		}}, nil
	}
}

func TestBucketRequirements(t *testing.T) { testBucketRequirements(t, 100) }

func TestBucketRequirementsInParts(t *testing.T) {
	effort.Integration(t)
	testBucketRequirements(t, multipartBytes)
}

// testBucketRequirements checks that each bucket refuses an upload without its settings, and works with them.
func testBucketRequirements(t *testing.T, size int) {
	const key = "arn:aws:kms:eu-west-1:111122223333:key/1234"
	content := randomContent(size)
	for settings, rules := range map[string]s3test.Rules{
		"SYNCSH_S3_ENCRYPTION=AES256":                              {Encryption: "AES256"},
		"SYNCSH_S3_ENCRYPTION=aws:kms":                             {Encryption: "aws:kms"},
		"SYNCSH_S3_ENCRYPTION=aws:kms SYNCSH_S3_KMS_KEY_ID=" + key: {Encryption: "aws:kms", KMSKey: key},
		"SYNCSH_S3_ADDRESSING=virtual":                             {Host: "s3.invalid:9000"},
		"SYNCSH_S3_ADDRESSING=virtual AWS_REGION=":                 {Host: "s3.invalid:9000"}, // the region is looked up
	} {
		t.Run(settings, func(t *testing.T) {
			mock := s3test.StartMock(t, rules)
			dialOnly(t, mock)
			const endpoint = "AWS_ENDPOINT_URL_S3=http://s3.invalid:9000"
			if err := uploadContent(t.Context(), openWith(t, mock, endpoint), "a.snap", content); err == nil {
				t.Fatal("the bucket took an upload without the settings")
			}
			s := openWith(t, mock, append(strings.Fields(settings), endpoint)...)
			if err := uploadContent(t.Context(), s, "a.snap", content); err != nil {
				t.Fatal(err)
			}
			if files, err := s.List(t.Context()); err != nil || len(files) != 1 || files[0].Size != int64(size) {
				t.Errorf("listed %v, %v; want one file of %d bytes", files, err, size)
			}
			if err := s.Delete(t.Context(), "a.snap"); err != nil || len(mock.Keys()) > 0 {
				t.Errorf("deleting: %v, and the bucket has %v", err, mock.Keys())
			}
		})
	}
}

// Amazon's buckets are in the host name unless the path is asked for. Another service's are in the
// path, even if the profile has an addressing style for other tools.
func TestAddressingDefaults(t *testing.T) {
	const amazon = "AWS_ENDPOINT_URL_S3=http://s3.amazonaws.com"
	for settings, rules := range map[string]s3test.Rules{
		amazon:                                  {Host: "s3.us-east-1.amazonaws.com"},
		amazon + " SYNCSH_S3_ADDRESSING=path":   {},
		"AWS_ENDPOINT_URL_S3=http://s3.invalid": {},
	} {
		t.Run(settings, func(t *testing.T) {
			mock := s3test.StartMock(t, rules)
			dialOnly(t, mock)
			setAWSConfig(t, "[default]\ns3 =\n  addressing_style = virtual\n", "", append(mock.Env(), strings.Fields(settings)...)...)
			s, err := Open(Scheme + s3test.Bucket)
			if err == nil {
				_, err = s.List(t.Context())
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}

// A request that is retried after its content was sent must still ask for encryption, as must the next upload.
func TestRetriedUploadIsEncrypted(t *testing.T) {
	mock := s3test.StartMock(t, s3test.Rules{Encryption: "AES256"})
	var failed atomic.Bool
	mock.SetFault(func(w http.ResponseWriter, r *http.Request, service http.Handler) {
		if r.Method == http.MethodPut && !failed.Swap(true) {
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		service.ServeHTTP(w, r)
	})
	s := openWith(t, mock, "SYNCSH_S3_ENCRYPTION=AES256")
	for _, name := range []string{"a.snap", "b.snap"} {
		if err := uploadContent(t.Context(), s, name, randomContent(100)); err != nil {
			t.Error(err)
		}
	}
}

func TestInvalidBucketSettings(t *testing.T) {
	for settings, want := range map[string]string{
		"SYNCSH_S3_ENCRYPTION=kms":                           "expected AES256 or aws:kms",
		"SYNCSH_S3_KMS_KEY_ID=1":                             "requires SYNCSH_S3_ENCRYPTION=aws:kms",
		"SYNCSH_S3_KMS_KEY_ID=1 SYNCSH_S3_ENCRYPTION=AES256": "requires SYNCSH_S3_ENCRYPTION=aws:kms",
		"SYNCSH_S3_ADDRESSING=dns":                           "expected virtual or path",
		"SYNCSH_S3_ADDRESSING=virtual":                       "requires an endpoint with a host name",
	} {
		t.Run(settings, func(t *testing.T) {
			setAWSConfig(t, "", "", append(s3test.StartMock(t, s3test.Rules{}).Env(), strings.Fields(settings)...)...)
			if _, err := Open(Scheme + s3test.Bucket); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
