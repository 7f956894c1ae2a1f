package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
)

func TestArchiveKeygen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "archive.key")
	var out bytes.Buffer
	if code := run([]string{"archive", "keygen", path, "-o", "json"}, &out, &out); code != 0 {
		t.Fatalf("exit code %d: %s", code, &out)
	}
	text, _ := os.ReadFile(path)
	key, err := archive.LoadKey(path)
	if info, _ := os.Stat(path); err != nil || info.Mode() != 0o600 || !strings.Contains(out.String(), `"key_id":"`+key.ID()) {
		t.Errorf("%v, %v, %s", info, err, &out)
	}
	code := run([]string{"archive", "keygen", path}, &out, &out)
	if again, _ := os.ReadFile(path); code != 1 || !bytes.Equal(again, text) || strings.Contains(out.String(), key.Text()) {
		t.Errorf("the second time: exit code %d: %s", code, &out)
	}
	utf16 := strings.Join(strings.Split(key.Text()+"\r\n", ""), "\x00")
	for _, saved := range []string{key.Text(), "\ufeff" + key.Text() + "\r\n", "\xff\xfe" + utf16 + "\x00", "\xfe\xff\x00" + utf16} {
		if err := os.WriteFile(path, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if loaded, err := archive.LoadKey(path); err != nil || loaded != key {
			t.Errorf("%q: %v", saved, err)
		}
	}
}

func TestNodeArchiveFlags(t *testing.T) {
	f := func(args, want string) {
		t.Helper()
		var flags nodeArchiveFlags
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		flags.add(set)
		err := set.Parse(strings.Fields(args))
		if err == nil {
			_, err = flags.read()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
	f("", "")
	f("--archive-key-file k --archive-hold 64KiB", "")
	f("--archive-hold 4", "no size")
	f("--archive-hold -1GiB", "no size")
	f("--archive-credentials-file c", "need --archive-key-file")
	f("--archive-key-file k --archive-credentials-file missing", "credentials in missing")
	f("--archive-key-file k --archive-credentials-file c --archive-metadata-credentials", "not from both")
}

func TestLocationFromEnvironment(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	t.Setenv("AWS_ENDPOINT_URL", "https://s3.example.com")
	t.Setenv("AWS_REGION", "here")
	f := func(flags locationFlags, want api.ArchiveLocation) {
		t.Helper()
		if got, err := flags.location(want.URL); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
	f(locationFlags{}, api.ArchiveLocation{URL: "file:///a"})
	f(locationFlags{}, api.ArchiveLocation{URL: "s3://bucket", Endpoint: "https://s3.example.com", Region: "here"})
	f(locationFlags{endpoint: "http://other", region: "there"}, api.ArchiveLocation{URL: "s3://bucket", Endpoint: "http://other", Region: "there"})
	f(locationFlags{isKnown: true}, api.ArchiveLocation{URL: "s3://bucket"})
}
