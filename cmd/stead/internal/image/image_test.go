package image

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	inmemory "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/klauspost/compress/zstd"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/layer"
	"github.com/stead-io/stead/internal/testkit/tinyimage"
)

// readAll reads an image for arm64 as a deploy does, and returns the paths of its layers' entries.
func readAll(t *testing.T, name string, input io.Reader) (paths string, err error) {
	source, err := Open(t.Context(), name, "arm64", input, func(int64) {})
	if err != nil {
		return "", err
	}
	defer source.Close()
	for i, wanted := range source.Image.Layers {
		var taken int64
		err := source.Read(i, func(n int) { taken += int64(n) }, func(archive io.Reader) error {
			return layer.NewReader(archive, wanted.Digest).Each(func(entry layer.Entry) error {
				paths += entry.Path + " "
				return nil
			})
		})
		if err != nil {
			return paths, err
		} else if taken != source.Size(i) {
			t.Errorf("the progress ends at %d of %d", taken, source.Size(i))
		}
	}
	return paths, nil
}

// imageWith has one file in each layer.
func imageWith(t *testing.T, architecture string, files ...string) v1.Image {
	var layers [][]byte
	for _, file := range files {
		layers = append(layers, tinyimage.Layer(t, tinyimage.File(file, "content of "+file)))
	}
	return tinyimage.NewFor(t, architecture, v1.Config{}, layers...)
}

// serveRegistry returns the address of a registry in memory. No login of this machine's user is read.
func serveRegistry(t *testing.T, around func(w http.ResponseWriter, r *http.Request, next http.Handler)) string {
	next := inmemory.New(inmemory.Logger(log.New(io.Discard, "", 0)))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { around(w, r, next) }))
	t.Cleanup(server.Close)
	address := server.Listener.Addr().String()
	useEmptyHome(t)
	t.Setenv("DOCKER_CONFIG", tinyimage.DockerConfig(t, address, tinyimage.Password))
	return address
}

// useEmptyHome returns a directory below which all files with logins are.
func useEmptyHome(t *testing.T) string {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_RUNTIME_DIR", home+"/run")
	t.Setenv("REGISTRY_AUTH_FILE", home+"/named.json")
	for _, name := range []string{"DOCKER_CONFIG", "DOCKER_AUTH_CONFIG", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
	return home
}

func content(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func TestSources(t *testing.T) {
	f := func(what, name string, input []byte) {
		t.Helper()
		if got, err := readAll(t, name, bytes.NewReader(input)); err != nil || got != "a b a " {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
	image := imageWith(t, "arm64", "a", "b", "a")
	attestation := mutate.IndexAddendum{Add: imageWith(t, "unknown", "x"), Platform: &v1.Platform{OS: "unknown", Architecture: "unknown"}}
	index := mutate.AppendManifests(tinyimage.Index(t, imageWith(t, "amd64", "other"), image, imageWith(t, "arm64", "second")), attestation)

	saved := tinyimage.Save(t, image)
	f("docker save", saved, nil)
	f("stdin", "-", content(t, saved))
	var compressed bytes.Buffer
	writer := gzip.NewWriter(&compressed)
	_, err := writer.Write(content(t, saved))
	if err = errors.Join(err, writer.Close(), os.WriteFile(saved+".gz", compressed.Bytes(), 0o600), tarball.WriteToFile(saved, nil, image)); err != nil {
		t.Fatal(err)
	}
	f("docker save with gzip", saved+".gz", nil)
	f("compressed layers, as crane saves them", saved, nil)

	unknown := mutate.IndexAddendum{Add: static.NewLayer([]byte("no JSON"), "application/vnd.example.future")}
	f("an unknown media type", tinyimage.Layout(t, mutate.AppendManifests(empty.Index, unknown, mutate.IndexAddendum{Add: index})), nil)

	dir := tinyimage.Layout(t, index)
	f("a directory", dir, nil)
	f("OCI", tinyimage.Archive(t, dir), nil)
	twice := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: index}, mutate.IndexAddendum{Add: index})
	f("an index with two tags in an index", tinyimage.Archive(t, tinyimage.Layout(t, twice)), nil)

	address := serveRegistry(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) { next.ServeHTTP(w, r) })
	tinyimage.Push(t, address+"/notes:index", index)
	f("an index in a registry", address+"/notes:index", nil)
	digest, _ := image.Digest()
	f("a digest", address+"/notes@"+digest.String(), nil)

	encoder, _ := zstd.NewWriter(nil)
	a, b := tinyimage.Layer(t, tinyimage.File("a", "")), encoder.EncodeAll(tinyimage.Layer(t, tinyimage.File("b", "")), nil)
	tinyimage.Push(t, address+"/notes:zstd", tinyimage.NewFor(t, "arm64", v1.Config{}, a, b, a))
	f("Zstandard", address+"/notes:zstd", nil)
}

// TestCompressions has real programs compress an archive.
func TestCompressions(t *testing.T) {
	saved := content(t, tinyimage.Save(t, imageWith(t, "arm64", "a")))
	for _, program := range []string{"xz", "bzip2", "pzstd"} {
		t.Run(program, func(t *testing.T) {
			if _, err := exec.LookPath(program); err != nil {
				t.Skip(err)
			}
			command, path := exec.Command(program, "-c"), filepath.Join(t.TempDir(), "notes")
			command.Stdin = bytes.NewReader(saved)
			compressed, err := command.Output()
			if err := errors.Join(err, os.WriteFile(path, compressed, 0o600)); err != nil {
				t.Fatal(err)
			}
			if got, err := readAll(t, path, nil); err != nil || got != "a " {
				t.Errorf("got %q, %v", got, err)
			}
			if _, err := readAll(t, "-", bytes.NewReader(compressed[:len(compressed)/2])); !strings.Contains(fmt.Sprint(err), "cannot read the archive after") {
				t.Errorf("half of it gives %v", err)
			}
		})
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := readAll(t, "-", strings.NewReader("\xfd7zXZ\x00")); !strings.Contains(fmt.Sprint(err), "compressed with xz") {
		t.Errorf("without xz: %v", err)
	}
}

func TestBadArchives(t *testing.T) {
	f := func(name, want string) {
		t.Helper()
		if _, err := readAll(t, name, strings.NewReader("")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	changed := func(path string, change func([]byte) []byte) string {
		if err := os.WriteFile(path, change(content(t, path)), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := func(old, next string) func([]byte) []byte {
		return func(content []byte) []byte { return bytes.ReplaceAll(content, []byte(old), []byte(next)) }
	}
	image := imageWith(t, "arm64", "a")
	f(filepath.Join(t.TempDir(), "missing.tar"), "no such file")
	f(t.TempDir(), "no archive of an image")
	f("-", "no archive of an image")
	f("http://127.0.0.1:1/notes", "neither a file nor a reference")
	f(changed(tinyimage.Save(t, image), func([]byte) []byte { return tinyimage.Layer(t, tinyimage.File("bin/sh", "")) }), "not docker export")
	f(changed(tinyimage.Save(t, image), func([]byte) []byte { return bytes.Repeat([]byte("text\n"), 200) }), "no tar archive")
	f(changed(tinyimage.Save(t, image), func(whole []byte) []byte { return whole[:len(whole)/2+1] }), "cut off")
	f(changed(tinyimage.Save(t, image), replace("content of a", "content of b")), "its content has the digest")
	f(changed(tinyimage.Save(t, image), replace("linux", "Linux")), "configuration: it has the digest")
	f(tinyimage.Save(t, imageWith(t, "amd64", "a")), "it is for linux/amd64, and the nodes are linux/arm64")
	f(tinyimage.Layout(t, tinyimage.Index(t, imageWith(t, "s390x", "a"), imageWith(t, "amd64", "a"))), "it is for linux/amd64, linux/s390x, and")
	saved := func(image v1.Image, tag string) mutate.IndexAddendum {
		platform, names := &v1.Platform{OS: "linux", Architecture: "arm64"}, map[string]string{"org.opencontainers.image.ref.name": tag}
		return mutate.IndexAddendum{Add: image, Platform: platform, Annotations: names}
	}
	other := imageWith(t, "arm64", "b")
	f(tinyimage.Layout(t, mutate.AppendManifests(empty.Index, saved(image, "1"), saved(other, "2"))), "it has 2 images")
	f(tinyimage.Layout(t, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image}, mutate.IndexAddendum{Add: other})), "it has 2 images")
	f(tinyimage.Layout(t, tinyimage.Index(t, imageWith(t, "arm64"))), "it has 0 layers")

	dir := tinyimage.Layout(t, tinyimage.Index(t, image))
	manifest, _ := image.Manifest()
	changed(filepath.Join(dir, "blobs/sha256", manifest.Layers[0].Digest.Hex), func(whole []byte) []byte { return append(whole, 0) })
	f(dir, "longer than")
	digest, _ := image.Digest()
	if err := os.Remove(filepath.Join(dir, "blobs/sha256", digest.Hex)); err != nil {
		t.Fatal(err)
	}
	f(tinyimage.Archive(t, dir), "does not contain it")
}

// TestBadRegistries has a registry that wants a token for the login, as most public ones do.
func TestBadRegistries(t *testing.T) {
	image := imageWith(t, "arm64", "a")
	manifest, _ := image.Manifest()
	type fault struct {
		suffix string
		send   func(w http.ResponseWriter, whole []byte)
	}
	var current atomic.Pointer[fault]
	address := serveRegistry(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		_, password, _ := r.BasicAuth()
		switch fault := current.Load(); {
		case r.URL.Path == "/token" && password == tinyimage.Password:
			fmt.Fprint(w, `{"token": "granted"}`)
		case r.Header.Get("Authorization") != "Bearer granted":
			w.Header().Set("WWW-Authenticate", fmt.Sprintf(`Bearer realm="http://%s/token",service="test"`, r.Host))
			w.WriteHeader(http.StatusUnauthorized)
		case fault != nil && strings.HasSuffix(r.URL.Path, fault.suffix):
			recorded := httptest.NewRecorder()
			next.ServeHTTP(recorded, r)
			fault.send(w, recorded.Body.Bytes())
		default:
			next.ServeHTTP(w, r)
		}
	})
	tinyimage.Push(t, address+"/notes:1", image)
	f := func(reference, want string) {
		t.Helper()
		if _, err := readAll(t, address+reference, nil); !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), tinyimage.Password) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("/notes:1", "<nil>")
	f("/notes:2", "does not have it")
	f(fmt.Sprintf("/notes@sha256:%x", sha256.Sum256(nil)), "does not have it")

	digest, _ := image.Digest()
	flip := func(w http.ResponseWriter, whole []byte) {
		whole[len(whole)/2]++
		_, _ = w.Write(whole)
	}
	current.Store(&fault{digest.Hex, flip})
	f("/notes@"+digest.String(), "does not match requested digest")
	current.Store(&fault{manifest.Config.Digest.Hex, flip})
	f("/notes:1", "configuration: it has the digest")
	current.Store(&fault{manifest.Layers[0].Digest.Hex, flip})
	f("/notes:1", "it has the digest")
	current.Store(&fault{manifest.Layers[0].Digest.Hex, func(w http.ResponseWriter, whole []byte) {
		w.Header().Set("Content-Length", fmt.Sprint(len(whole)))
		_, _ = w.Write(whole[:50])
	}})
	f("/notes:1", "cut off after 50 of")

	t.Setenv("DOCKER_CONFIG", tinyimage.DockerConfig(t, address, "wrong"))
	f("/notes:1", address+" wants another login")

	current.Store(nil)
	dir := os.Getenv("DOCKER_CONFIG")
	helper := fmt.Sprintf("#!/bin/sh\necho '{\"Username\": %q, \"Secret\": %q}'\n", tinyimage.User, tinyimage.Password)
	t.Setenv("PATH", dir)
	err := errors.Join(os.WriteFile(dir+"/docker-credential-test", []byte(helper), 0o700), os.WriteFile(dir+"/config.json", []byte(`{"credsStore": "test"}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	f("/notes:1", "<nil>")
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// TestPlainHTTP sends nothing: the transport below is a function.
func TestPlainHTTP(t *testing.T) {
	for url, isAllowed := range map[string]bool{
		"http://127.0.0.1:5000": true, "http://localhost": true, "http://[::1]": true, "https://192.0.2.1": true,
		"http://192.0.2.1": false, "http://10.0.0.1": false, "http://localhost.example.com": false,
	} {
		isSent := false
		next := transportFunc(func(*http.Request) (*http.Response, error) { isSent = true; return nil, io.EOF })
		if _, err := (onlyEncrypted{next}).RoundTrip(httptest.NewRequest(http.MethodGet, url, nil)); isSent != isAllowed {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func TestSettings(t *testing.T) {
	f := func(config v1.Config, want api.ImageSettings) {
		t.Helper()
		var source Source
		if source.takeConfig(config); !reflect.DeepEqual(source.Image.Settings, want) {
			t.Errorf("got %#v, want %#v", source.Image.Settings, want)
		}
	}
	f(v1.Config{}, api.ImageSettings{})
	f(v1.Config{Entrypoint: []string{""}, Cmd: []string{"sh", "-c", "echo ${data} {port}"}}, api.ImageSettings{Command: []string{"sh", "-c", "echo ${{data}} {{port}}"}})
	f(v1.Config{User: "node:", WorkingDir: "app/", StopSignal: "SIGQUIT"}, api.ImageSettings{User: "node", WorkDir: "/app", StopSignal: 3})
	f(v1.Config{StopSignal: "SIGRTMIN+3"}, api.ImageSettings{StopSignal: 37})
	f(v1.Config{StopSignal: "winch"}, api.ImageSettings{StopSignal: 28})
	f(v1.Config{StopSignal: "9"}, api.ImageSettings{StopSignal: 9})
	f(v1.Config{StopSignal: "SIGINFO"}, api.ImageSettings{})
	f(v1.Config{ExposedPorts: set("80/tcp", "80", "53/udp")}, api.ImageSettings{Port: 80})
	f(v1.Config{ExposedPorts: set("80/tcp", "443/tcp")}, api.ImageSettings{})
}

func set(names ...string) map[string]struct{} {
	set := make(map[string]struct{})
	for _, name := range names {
		set[name] = struct{}{}
	}
	return set
}

// TestVolumes: a volume inside another one is left out only if its files are in a volume.
func TestVolumes(t *testing.T) {
	file, link := tinyimage.File, tinyimage.Symlink
	layers := [][]byte{
		tinyimage.Layer(t, link("www/uploads", "/srv/uploads"), link("www/logs", "../var/log/app"), link("www/inside", "real"), link("www/other", "/data/x"),
			link("www/gone", "/a"), link("www/replaced", "/b"), link("www/emptied/link", "/c"), link("www/changed", "/d"), link("www/shm", "/dev/shm"),
			link("www/loop", "loop"), link("www/up", "/srv"), link("site", "www"), link("srv/uploads/more", "/more")),
		tinyimage.Layer(t, file("www/.wh.gone", ""), file("www/replaced/file", ""), file("www/emptied/.wh..wh..opq", ""), link("www/changed", "/e"),
			link("var", "/private/var")),
	}
	f := func(declared, want string, wantRead int) {
		t.Helper()
		image := tinyimage.NewFor(t, "arm64", v1.Config{Volumes: set(strings.Fields(declared)...)}, layers...)
		var read int64
		source, err := Open(t.Context(), tinyimage.Save(t, image), "arm64", nil, func(bytes int64) { read = bytes })
		got := fmt.Sprint(err)
		if err == nil {
			defer source.Close()
			got = strings.Join(source.Image.Settings.Volumes, " ")
		}
		if got != want || read != int64(wantRead) {
			t.Errorf("%s: got %s after %d bytes, want %s after %d", declared, got, read, want, wantRead)
		}
	}
	upper, both := len(layers[1]), len(layers[0])+len(layers[1])
	f("/www/ /www-logs /sys/fs/cgroup", "/www /www-logs", 0)
	f("/www /www/replaced /www/gone /www/emptied/link", "/www", upper)
	f("/www /www/changed", "/www /e", both)
	f("/www /www/uploads /www/uploads/more /www/uploads/plain", "/www /srv/uploads /more", both)
	f("/www /www/logs/old", "/www /private/var/log/app/old", both)
	f("/data /www /www/inside /www/other /www/shm /www/missing", "/data /www", both)
	f("/site /site/inside /site/uploads", "/site /srv/uploads", both)
	f("/srv/notes /www /www/up", "/www /srv", both)
	f("/www /www/loop", `cannot find its volume "/www/loop": it leads through more than 40 symbolic links`, both)
}
