package bucket

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestCheckLocation(t *testing.T) {
	f := func(url, endpoint, want string) {
		t.Helper()
		err := CheckLocation(api.ArchiveLocation{URL: url, Endpoint: endpoint})
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter")) {
			t.Errorf("%q at %q: got %v, want %q", url, endpoint, err, want)
		}
	}
	f("s3://bucket", "", "")
	f("s3://my.bucket/a b/100%/", "http://[::1]:9000/", "")
	f("file:///shared/archive", "", "")
	f("file://localhost/shared", "", "")
	f("/shared", "", "file:///PATH")
	f("file://shared/archive", "", "three slashes")
	f("file:///100%", "", "%25")
	f("file:///shared", "http://host", "neither endpoint")
	f("https://host/bucket", "", "--endpoint")
	f("s3://", "", "no valid bucket")
	f("s3://id:hunter@bucket/a", "", "credentials")
	f("s3://id:hunter/2@bucket/a", "", "credentials")
	f("s3://bucket/a?secret=hunter", "", "cannot have ?")
	f("s3://bucket/a/../b", "", "a part that is")
	f("s3://bucket//a", "", "two slashes")
	f("s3://bucket/a\n", "", "control character")
	f("s3://bucket/"+strings.Repeat("a", urlSizeMax), "", "at most")
	f("s3://bucket", "host:9000", "https://")
	f("s3://bucket", "https://id:hunter@host", "credentials")
	f("s3://bucket", "https://host/bucket", "only the server")
}

func TestCredentialsFile(t *testing.T) {
	t.Setenv("AWS_PROFILE", "")
	path := filepath.Join(t.TempDir(), "credentials")
	f := func(text, want string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		value, err := credentialsFile(path).Retrieve()
		got := value.AccessKeyID + " " + value.SecretAccessKey + " " + value.SessionToken
		if err == nil && got != want || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter")) {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	const lines = "AWS_ACCESS_KEY_ID=id\r\nAWS_SECRET_ACCESS_KEY=a/b+c="
	const profiles = "[other]\naws_access_key_id = o\naws_secret_access_key = hunter\n"
	f(lines, "id a/b+c= ")
	f("\ufeff"+lines, "id a/b+c= ")
	f("\xff\xfe"+strings.Join(strings.Split(lines, ""), "\x00")+"\x00", "id a/b+c= ")
	f("# AWS_SESSION_TOKEN=old\nexport AWS_ACCESS_KEY_ID=\"id\" # mine\nexport AWS_SECRET_ACCESS_KEY='a #b'\n", "id a #b ")
	f("[default]\naws_access_key_id = id # mine\naws_secret_access_key = s\naws_session_token = t\n"+profiles, "id s t")
	f(profiles, "no section [default]")
	f("", "no line that sets AWS_ACCESS_KEY_ID")
	f("AWS_ACCESS_KEY_ID=id\nhunter\n", "no line that sets AWS_SECRET_ACCESS_KEY")
	f(strings.Repeat("#", credentialsSizeMax+1), "more than")
	t.Setenv("AWS_PROFILE", "other")
	f(profiles, "o hunter ")
}

func TestMissingFileIsNoMissingObject(t *testing.T) {
	_, missing := os.ReadFile(filepath.Join(t.TempDir(), "token"))
	if err := new(s3).explain(reading, "o", missing); errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "token") {
		t.Errorf("got %v", err)
	}
}
