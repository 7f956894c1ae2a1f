package bucket_test

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/tier"
)

func open(t *testing.T, location api.ArchiveLocation, options bucket.Options) bucket.Bucket {
	t.Helper()
	b, release, err := bucket.Open(location, options)
	must(t, err)
	t.Cleanup(release)
	return b
}

func TestPassingFaultsAreRetriedAndCounted(t *testing.T) {
	t.Parallel()
	server, counter := s3.Start(t), new(bucket.Counter)
	b := open(t, server.Location("p"), bucket.Options{CredentialsFile: server.CredentialsFile, Counter: counter})
	put(t, b, "a/o", "content")
	for _, fault := range []s3.Fault{s3.Fail, s3.Throttle, s3.FailInOK, s3.Away, s3.Lose, s3.Truncate} {
		server.SetFaults(everyOther(fault))
		for call, err := range allCalls(t.Context(), b) {
			if err != nil {
				t.Errorf("%s, %s: %v", fault, call, err)
			}
		}
		if fault != s3.FailInOK { // from here on, net/http itself repeats some requests on a closed connection
			continue
		}
		seen, counted := server.Counts(), counter.Requests()
		if got := [...]uint64{counted.Writes, counted.Reads, counted.Deletes, counted.Failed}; seen.Total() != 37 || got != [...]uint64{19, 12, 6, 18} {
			t.Errorf("the server has seen %v, the counter %+v", seen, counted)
		}
	}
	wantNames(t, server.Open(t, "p"), "", "a/o")
}

// everyOther gives the first, third and so on request a fault.
func everyOther(fault s3.Fault) func(s3.Request) s3.Fault {
	count := 0
	return func(s3.Request) s3.Fault {
		count++
		return []s3.Fault{s3.None, fault}[count%2]
	}
}

func TestLastingFaultsAreNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := s3.Start(t)
	options := bucket.Options{CredentialsFile: server.CredentialsFile, Counter: new(bucket.Counter)}
	b := open(t, server.Location("p"), options)
	put(t, b, "a/o", "content")
	for _, err := range allCalls(t.Context(), open(t, api.ArchiveLocation{URL: "s3://missing/p", Endpoint: server.Endpoint}, options)) {
		wantError(t, err, nil, "the bucket missing does not exist")
	}
	server.SetFault(s3.Refuse)
	for needs, err := range allCalls(t.Context(), b) {
		wantError(t, err, fs.ErrPermission, needs)
	}
	server.SetFault(s3.Damage)
	wantError(t, b.Put(t.Context(), "a/damaged", []byte("content")), nil, "BadDigest")
	server.SetFault(s3.Truncate)
	server.ResetCounts()
	_, err := b.Get(t.Context(), "a/o")
	if wantError(t, err, nil, "s3://stead.test/p/a/o: the response was cut off"); server.Counts().Total() != 4 {
		t.Errorf("requests: %v", server.Counts())
	}
	impatient, release, err := bucket.OpenImpatient(server.Location("p"), options, 50*time.Millisecond)
	must(t, err)
	defer release()
	for _, fault := range []s3.Fault{s3.Stall, s3.Hang} {
		server.SetFault(fault)
		_, err := impatient.Get(t.Context(), "a/o")
		wantError(t, err, nil, "stalled")
	}
}

func TestCredentialsAreReadAgain(t *testing.T) {
	server := s3.Start(t)
	path := filepath.Join(t.TempDir(), "credentials")
	b := open(t, server.Location("p"), bucket.Options{CredentialsFile: path})
	_, err := b.Get(t.Context(), "a/o")
	wantError(t, err, nil, path)
	must(t, os.WriteFile(path, []byte("AWS_ACCESS_KEY_ID="+s3.AccessKey+"\nAWS_SECRET_ACCESS_KEY=wrong"), 0o600))
	wantError(t, b.Put(t.Context(), "a/o", nil), fs.ErrPermission, "refuses the credentials")
	must(t, os.Rename(server.CredentialsFile, path))
	put(t, b, "a/o", "x")

	t.Setenv("AWS_ACCESS_KEY_ID", s3.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_SESSION_TOKEN", "")
	_, _, err = bucket.Open(server.Location("p"), bucket.Options{})
	wantError(t, err, nil, "no credentials")
	t.Setenv("AWS_SECRET_ACCESS_KEY", s3.SecretKey)
	wantNames(t, open(t, server.Location("p"), bucket.Options{}), "", "a/o")
}

func TestManyObjects(t *testing.T) {
	t.Parallel()
	server := s3.Start(t)
	var names []string
	must(t, os.MkdirAll(server.Dir+"/p/a", 0o700)) // before rclone has read a directory
	for i := range 1001 {
		names = append(names, fmt.Sprintf("a/%04d", i))
		must(t, os.WriteFile(server.Dir+"/p/"+names[i], nil, 0o600))
	}
	b := open(t, server.Location("p"), bucket.Options{CredentialsFile: server.CredentialsFile})
	wantNames(t, b, "a/", names...)
	server.SetFaults(everyOther(s3.Truncate))
	wantNames(t, b, "a/", names...)

	pages := 0
	server.SetFaults(func(s3.Request) s3.Fault {
		pages++
		return []s3.Fault{s3.None, s3.Refuse}[min(pages-1, 1)]
	})
	found, err := b.List(t.Context(), "a/")
	if wantError(t, err, fs.ErrPermission, "cannot list"); len(found) > 0 {
		t.Errorf("a listing that failed has %d objects", len(found))
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, err := range allCalls(ended, b) {
		wantError(t, err, nil, "canceled")
	}

	server.SetFault(s3.None)
	server.ResetCounts()
	must(t, b.Delete(t.Context(), names...))
	if wantNames(t, b, "a/"); server.Counts()[s3.Delete] != 2 {
		t.Errorf("requests: %v", server.Counts())
	}
}

func TestUnknownCAIsNamed(t *testing.T) {
	t.Parallel()
	credentials := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(credentials, []byte("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b"), 0o600))
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	b := open(t, api.ArchiveLocation{URL: "s3://bucket", Endpoint: server.URL}, bucket.Options{CredentialsFile: credentials})
	wantError(t, b.Put(t.Context(), "o", nil), nil, "SSL_CERT_FILE")
}

// TestOddResponses has responses that rclone never sends.
func TestOddResponses(t *testing.T) {
	tier.Long(t)
	credentials := filepath.Join(t.TempDir(), "credentials")
	must(t, os.WriteFile(credentials, []byte("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b"), 0o600))
	f := func(call func(bucket.Bucket) error, status int, header, body string, sentinel error, want string) {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut && (r.ContentLength != 1 || r.Header.Get("Content-MD5") == "") {
					t.Errorf("the upload is chunked or has no checksum: %v", r.Header)
				}
				if name, value, has := strings.Cut(header, ": "); has {
					w.Header().Set(name, value)
				}
				w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
				w.WriteHeader(status)
				fmt.Fprint(w, body)
			}))
			defer server.Close()
			b := open(t, api.ArchiveLocation{URL: "s3://bucket", Endpoint: server.URL}, bucket.Options{CredentialsFile: credentials})
			wantError(t, call(b), sentinel, want)
		})
	}
	read := func(b bucket.Bucket) error {
		data, err := b.GetRange(t.Context(), "o", 2, 3)
		if err == nil {
			err = fmt.Errorf("read <%s>", data)
		}
		return err
	}
	list := func(b bucket.Bucket) error { _, err := b.List(t.Context(), ""); return err }
	write := func(b bucket.Bucket) error { return b.Put(t.Context(), "o", []byte("x")) }
	remove := func(b bucket.Bucket) error { return b.Delete(t.Context(), "o") }
	versions := func(b bucket.Bucket) error { return fmt.Errorf("remains: <%s>", bucket.Remains(t.Context(), b)) }
	f(versions, 200, "", "<VersioningConfiguration/>", nil, "remains: <>")
	f(versions, 200, "", "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>", nil, "<the bucket keeps versions")
	f(versions, 403, "", "<Error><Code>AccessDenied</Code></Error>", nil, "s3:GetBucketVersioning")
	f(versions, 501, "", "<Error><Code>NotImplemented</Code></Error>", nil, "remains: <>")
	afterRead := func(ask func(bucket.Bucket) error) func(bucket.Bucket) error {
		return func(b bucket.Bucket) error { _ = read(b); return ask(b) }
	}
	f(afterRead(versions), 200, "X-Goog-Generation: 1", "<VersioningConfiguration/>", nil, "soft delete")
	rule := func(b bucket.Bucket) error { return fmt.Errorf("<%s>", bucket.Lifecycle(t.Context(), b, "id/")) }
	f(afterRead(rule), 200, `X-Amz-Expiration: expiry-date="Fri, 1 Jan 2027 00:00:00 GMT", rule-id="old"`, "0123456789", nil, `<rule "old">`)
	f(afterRead(rule), 200, "X-Amz-Expiration: NotImplemented", "0123456789", nil, "<>")
	rules := func(text string) string {
		return "<LifecycleConfiguration><Rule><ID>r</ID><Status>Enabled</Status>" + text + "</Rule></LifecycleConfiguration>"
	}
	f(rule, 200, "", rules("<Transition><Days>30</Days><StorageClass>GLACIER</StorageClass></Transition>"), nil, `<rule "r">`)
	f(rule, 200, "", rules("<Transition><StorageClass>GLACIER</StorageClass></Transition><Transition><StorageClass>STANDARD_IA</StorageClass></Transition>"), nil, `<rule "r">`)
	f(rule, 200, "", rules("<Filter><Prefix>logs/</Prefix></Filter><Expiration><Days>1</Days></Expiration>"), nil, "<>")
	f(rule, 200, "", rules("<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>"), nil, "<>")
	f(afterRead(remove), 403, "", "<Error><Code>RetentionPolicyNotMet</Code></Error>", nil, "a lock or retention policy")
	const page = "<ListBucketResult><IsTruncated>true</IsTruncated><Contents><Key>o</Key></Contents>"
	f(read, 200, "", "0123456789", nil, "read <234>")
	f(read, 206, "Content-Range: bytes 3-5/10", "345", nil, "for 3 bytes at 2")
	f(read, 206, "Content-Range: bytes 2-3/10", "23", nil, "has sent 2 bytes")
	f(read, 200, "Transfer-Encoding: identity", "01234", nil, "no length")
	f(read, 404, "", "<html>not found</html>", nil, "not as S3 does")
	f(read, 301, "X-Amz-Bucket-Region: eu-west-1", "<Error><Code>PermanentRedirect</Code></Error>", nil, `in region "eu-west-1"`)
	f(write, 400, "", "<Error><Code>AuthorizationHeaderMalformed</Code><Region>fr-par</Region></Error>", nil, `in region "fr-par"`)
	f(write, 200, "", "welcome", nil, "no ETag")
	f(write, 200, "ETag: x", "<Error><Code>InternalError</Code></Error>", nil, "InternalError")
	f(list, 200, "", "<html></html>", nil, "no whole ListBucketResult")
	f(list, 200, "", page+"</ListBucketResult>", nil, "continuation token")
	f(list, 200, "", page+"<NextContinuationToken>t</NextContinuationToken></ListBucketResult>", nil, "the same page")
	f(remove, 200, "", "<DeleteResult><Error><Key>o</Key><Code>AccessDenied</Code></Error></DeleteResult>", fs.ErrPermission, "s3:DeleteObject")
	f(remove, 200, "", "<DeleteResult><Error><Key>o</Key><Code>InvalidArgument</Code></Error></DeleteResult>", nil, "not confirmed")
}
