// Package s3test runs an S3 server on loopback for a test: a real one, SeaweedFS, or a Mock.
package s3test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/syncsh/syncsh/internal/test/effort"
	"github.com/syncsh/syncsh/internal/wire/wiretest"
)

// Bucket is the name of the empty bucket that Start creates.
const Bucket = "backups"

const accessKey, secretKey, region = "test", "test-secret", "us-east-1"

// Start runs a server until the test ends, or skips the test if the weed binary is not
// installed. It returns NAME=VALUE environment variables that set the endpoint and
// credentials explicitly, so that a client contacts no other host.
func Start(t testing.TB) (env []string) { return start(t, false) }

// StartVersioned is like Start, but the bucket keeps the versions of its objects, and a marker for each deletion.
func StartVersioned(t testing.TB) (env []string) { return start(t, true) }

func start(t testing.TB, versioned bool) (env []string) {
	t.Helper()
	effort.Integration(t)
	if _, err := exec.LookPath("weed"); err != nil {
		t.Skip("weed is not installed: install the seaweedfs package from conda-forge")
	}
	dir := t.TempDir()
	identities := fmt.Sprintf(`{"identities":[{"name":"test","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","Write","List"]}]}`, accessKey, secretKey)
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=256",
		"-volume.max=32", "-volume.minFreeSpace=0", "-filer.localSocket=filer.sock", "-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
	}
	ports := []string{"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"}
	addrs := wiretest.Addrs(t, len(ports))
	for i, flag := range ports {
		_, port, _ := net.SplitHostPort(addrs[i])
		args = append(args, "-"+flag+"="+port)
	}
	var log strings.Builder
	weed := exec.Command("weed", args...)
	weed.Dir = dir
	weed.Env = []string{"HOME=" + dir}
	weed.Stderr = &log
	if err := weed.Start(); err != nil {
		t.Fatal(err)
	}
	running, exited := context.WithTimeout(context.Background(), wiretest.Patience)
	done := make(chan struct{})
	go func() {
		weed.Wait()
		exited()
		close(done)
	}()
	stop := func() {
		weed.Process.Kill() // it may have exited already
		<-done
	}
	t.Cleanup(stop)
	if err := awaitBucket(running, addrs[0], versioned); err != nil {
		stop()
		t.Fatalf("SeaweedFS did not start: %v\n%s", err, log.String())
	}
	return environment("http://" + addrs[0])
}

func environment(endpoint string) []string {
	return []string{
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_ENDPOINT_URL_S3=" + endpoint, "AWS_REGION=" + region, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey, "AWS_SESSION_TOKEN=",
		"SYNCSH_S3_ENCRYPTION=", "SYNCSH_S3_KMS_KEY_ID=", "SYNCSH_S3_ADDRESSING=",
	}
}

// awaitBucket creates the bucket as soon as the server responds.
func awaitBucket(ctx context.Context, addr string, versioned bool) error {
	client, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: region, MaxRetries: 1})
	if err != nil {
		return err
	}
	for {
		err = client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{})
		if err == nil && versioned {
			return client.EnableVersioning(ctx, Bucket)
		} else if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}
