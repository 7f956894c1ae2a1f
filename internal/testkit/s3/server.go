// Package s3 runs a real S3 server for tests, `rclone serve s3` on loopback, behind a proxy that counts requests and injects faults.
package s3

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/tests/wait"
)

// The server's only bucket and credentials.
const (
	Bucket    = "stead.test"
	AccessKey = "test-access-key"
	SecretKey = "test/secret+key"
)

var listening = regexp.MustCompile(`http://(127\.0\.0\.1:[1-9]\d*)/`)

// Server is an S3 server with a proxy before it.
type Server struct {
	*Proxy
	Endpoint        string // the proxy's URL
	CredentialsFile string // for --archive-credentials-file
	// Dir has a file for each object of the bucket. Only read there: rclone caches directories. Change objects with Open.
	Dir string

	direct string // the URL of a proxy without faults and counts
}

// Start starts a server, which ends with the test. It skips the test if rclone is not installed.
func Start(t testing.TB) *Server {
	t.Helper()
	if _, err := exec.LookPath("rclone"); err != nil {
		t.Skip("S3 is not tested: rclone is not installed; .ci/run installs it")
	}
	home := t.TempDir()
	s := &Server{CredentialsFile: filepath.Join(home, "credentials"), Dir: filepath.Join(home, "buckets", Bucket)}
	credentials := fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", AccessKey, SecretKey)
	if err := cmp.Or(os.MkdirAll(s.Dir, 0o700), os.WriteFile(s.CredentialsFile, []byte(credentials), 0o600)); err != nil {
		t.Fatal(err)
	}
	origin := newOrigin(startRclone(t, home))
	t.Cleanup(origin.transport.CloseIdleConnections)
	s.Proxy = &Proxy{origin: origin}
	s.Endpoint, s.direct = serve(t, s.Proxy), serve(t, &Proxy{origin: origin})
	return s
}

// startRclone returns the server's address. Without --etag-hash=, rclone reads every file that it lists.
func startRclone(t testing.TB, home string) string {
	t.Helper()
	log, err := os.Create(filepath.Join(home, "rclone.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	command := exec.Command("rclone", "serve", "s3", filepath.Join(home, "buckets"), "--addr=127.0.0.1:0", "--config=", "--etag-hash=",
		"--auth-key="+AccessKey+","+SecretKey, "--poll-interval=0", "--dir-cache-time=24h", "--buffer-size=0")
	command.Env, command.Stderr, command.SysProcAttr = []string{"HOME=" + home}, log, endWithParent()
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	var match [][]byte
	wait.NoError(t, func() error {
		text, _ := os.ReadFile(log.Name())
		if match = listening.FindSubmatch(text); match == nil {
			return fmt.Errorf("rclone does not listen: %s", text)
		}
		return nil
	})
	return string(match[1])
}

func serve(t testing.TB, handler http.Handler) (url string) {
	server := httptest.NewServer(handler)
	t.Cleanup(func() {
		_ = server.Config.Close() // ends requests that are delayed or stalled
		server.Close()
	})
	return server.URL
}

// URL returns the URL of a path in the bucket.
func (s *Server) URL(path string) string { return "s3://" + Bucket + "/" + path }

// Location returns the location of a path in the bucket, behind the proxy.
func (s *Server) Location(path string) api.ArchiveLocation {
	return api.ArchiveLocation{URL: s.URL(path), Endpoint: s.Endpoint}
}

// Env returns the variables with which a process finds the proxy and has the credentials.
func (s *Server) Env() []string {
	return []string{"AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey, "AWS_ENDPOINT_URL_S3=" + s.Endpoint}
}

// Open returns a path in the bucket for the test's own use: its requests get no faults and are not counted.
func (s *Server) Open(t testing.TB, path string) bucket.Bucket {
	t.Helper()
	b, release, err := bucket.Open(api.ArchiveLocation{URL: s.URL(path), Endpoint: s.direct}, bucket.Options{CredentialsFile: s.CredentialsFile})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return b
}
