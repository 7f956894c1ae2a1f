package image

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/stead-io/stead/internal/testkit/tinyimage"
)

// auths returns what a file has below "auths", for pairs of a key and a password.
func auths(pairs ...string) string {
	var entries []string
	for i := 0; i < len(pairs); i += 2 {
		login := base64.StdEncoding.EncodeToString([]byte(tinyimage.User + ":" + pairs[i+1]))
		entries = append(entries, fmt.Sprintf(`%q: {"auth": %q}`, pairs[i], login))
	}
	return "{" + strings.Join(entries, ",") + "}"
}

func loginFile(pairs ...string) string { return `{"auths": ` + auths(pairs...) + "}" }

// useFiles gives the test a home with pairs of a path and a content.
func useFiles(t *testing.T, pairs ...string) {
	home := useEmptyHome(t)
	for i := 0; i < len(pairs); i += 2 {
		path := filepath.Join(home, pairs[i])
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(pairs[i+1]), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLogins: the registry gives its tokens at another port.
func TestLogins(t *testing.T) {
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		if password != tinyimage.Password || r.URL.Path != "/jwt/auth" || r.FormValue("service") != "test" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"token": "granted"}`)
	}))
	defer tokens.Close()
	var wantsToken atomic.Bool
	address := serveRegistry(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if wantsToken.Load() && r.Header.Get("Authorization") != "Bearer granted" {
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="%s/jwt/auth",service="test"`, tokens.URL))
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
	reference := address + "/acme/notes:1"
	tinyimage.Push(t, reference, imageWith(t, "arm64", "a"))
	f := func(want string, files ...string) {
		t.Helper()
		useFiles(t, files...)
		if _, err := readAll(t, reference, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", files, err, want)
		}
	}
	const docker, podman, accepted = ".docker/config.json", "run/containers/auth.json", "<nil>"
	right, wrong, lostHelper := loginFile(address, tinyimage.Password), loginFile(address, "expired"), `{"credsStore": "not-installed"}`
	f(accepted, docker, lostHelper)

	wantsToken.Store(true)
	f("wants another login")
	f("wants another login", docker, wrong)
	f("docker-credential-not-installed", docker, lostHelper)
	f(podman, podman, "no JSON")
	f(accepted, docker, right, podman, wrong)
	for _, beside := range []string{"{}", loginFile("other.example.com", "other"), wrong, lostHelper} {
		for _, path := range []string{podman, "named.json", ".config/containers/auth.json"} {
			f(accepted, docker, beside, path, right)
		}
	}
	f(accepted, ".dockercfg", auths(address, tinyimage.Password))
	f(accepted, podman, loginFile(address, "general", address+"/acme", tinyimage.Password, address+"/acme/other", "other"))
}

func TestLoginsForDockerHub(t *testing.T) {
	for _, key := range []string{"https://index.docker.io/v1/", "docker.io", "docker.io/library", "docker.io/library/nginx"} {
		useFiles(t, "named.json", loginFile(key, "hub", "quay.io", "other"))
		logins, err := findLogins(name.MustParseReference("nginx:1").Context())
		if err != nil || len(logins) != 1 || logins[0].Password != "hub" {
			t.Errorf("%s: %v, %v", key, logins, err)
		}
	}
}

// TestOnlyOwnAddressGetsStandIn sends nothing. The library checks each realm that stays as it is.
func TestOnlyOwnAddressGetsStandIn(t *testing.T) {
	registry := &url.URL{Host: "192.0.2.1:5050"}
	for realm, changes := range map[string]bool{
		"https://192.0.2.1/auth": true, "https://192.0.2.1:5050/auth": false, "https://192.0.2.2/auth": false, "https://192.0.2.1@192.0.2.2/": false, "test": false,
	} {
		challenge := fmt.Sprintf(`Bearer realm=%q,service="test"`, realm)
		if got := withStandIn(challenge, registry); (got != challenge) != changes {
			t.Errorf("%s becomes %s", realm, got)
		}
	}
}
