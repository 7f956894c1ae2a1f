//go:build bench && linux

package bench

import (
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// roleCopier passes bodies on as they come. Its arguments are its address, a directory for a synced copy or "", and the next addresses.
const roleCopier = "copier"

// uploadFloor moves the bytes as Stead does, and does nothing else: a proxy passes them to a primary, which passes them to the program and
// to a follower. Primary and follower sync a copy. It compares nothing, has no checksums, and keeps no log.
func uploadFloor(t *testing.T, client *http.Client) *uploadSide {
	self, _ := os.Executable() // startPerKey has checked it
	start := func(name, role string, args ...string) (*cluster.Process, string) {
		address := cluster.FreeAddress(t)
		return cluster.Run(t, name, "env", append([]string{roleVariable + "=" + role, self, address}, args...)...), address
	}
	_, program := start("the floor's program", roleOneTenant, t.TempDir())
	follower, second := start("the floor's follower", roleCopier, t.TempDir())
	primary, first := start("the floor's primary", roleCopier, t.TempDir(), program, second)
	_, proxy := start("the floor's proxy", roleCopier, "", first)
	side := &uploadSide{name: "floor", client: client, servers: []*cluster.Process{primary, follower}}
	side.place = func(string) uploadPlace { return placeAt("http://"+proxy+"/", "") }
	wait.For(t, "the floor", func() bool { return side.send(http.MethodGet, side.place("").read, nil, 0) == nil })
	return side
}

func copierMain() {
	next := &uploadSide{client: http.DefaultClient}
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var takers []func(io.Reader) error
		if dir := os.Args[2]; dir != "" && r.Method != http.MethodGet {
			takers = append(takers, func(body io.Reader) error {
				return writeSynced(filepath.Join(dir, r.URL.Query().Get("do")+".copy"), body)
			})
		}
		for _, address := range os.Args[3:] {
			takers = append(takers, func(body io.Reader) error {
				return next.send(r.Method, "http://"+address+r.RequestURI, body, r.ContentLength)
			})
		}
		if err := handOut(r.Body, takers); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})))
}

// handOut gives each taker the whole body, side by side.
func handOut(body io.Reader, takers []func(io.Reader) error) error {
	var pipes []io.Writer
	results := make(chan error)
	for _, take := range takers {
		from, to := io.Pipe()
		pipes = append(pipes, to)
		go func() { results <- errors.Join(take(from), from.Close()) }()
	}
	_, err := io.CopyBuffer(io.MultiWriter(pipes...), body, make([]byte, 256<<10))
	for _, pipe := range pipes {
		_ = pipe.(*io.PipeWriter).CloseWithError(err)
	}
	for range takers {
		err = errors.Join(err, <-results)
	}
	return err
}

func writeSynced(path string, content io.Reader) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Sync(), file.Close())
}
