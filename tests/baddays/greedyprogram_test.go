//go:build e2e && linux

package baddays

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

const (
	// loopMark is the file that has the program's job fail in a loop, also after a restart.
	loopMark       = "looping"
	logPerStep     = 512 << 10
	logStep        = 50 * time.Millisecond
	filesInRequest = 200
)

// addGreedyRoutes gives the program the ways to fill a disk, and a route that tells its runs apart.
func addGreedyRoutes(routes *http.ServeMux, dir string) {
	run := rand.Text()
	routes.HandleFunc("GET /actions/{key}/run", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, run) })
	for name, do := range map[string]func(dir string, body io.Reader) error{"upload": saveUpload, "files": addFiles, "loop": beginLoop} {
		routes.HandleFunc("POST /actions/{key}/"+name, func(w http.ResponseWriter, r *http.Request) {
			if err := do(dir, r.Body); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	if _, err := os.Stat(filepath.Join(dir, loopMark)); err == nil {
		go logForever(dir)
	}
}

// saveUpload writes a temporary file, and removes it if the body breaks off.
func saveUpload(dir string, body io.Reader) error {
	path := filepath.Join(dir, "uploads", rand.Text())
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := appendTo(path+".part", body); err != nil {
		return errors.Join(err, os.Remove(path+".part"))
	}
	return os.Rename(path+".part", path)
}

func addFiles(dir string, _ io.Reader) error {
	err := os.MkdirAll(filepath.Join(dir, "cache"), 0o700)
	for i := 0; i < filesInRequest && err == nil; i++ {
		err = os.WriteFile(filepath.Join(dir, "cache", rand.Text()), nil, 0o600)
	}
	return err
}

func beginLoop(dir string, _ io.Reader) error {
	go logForever(dir)
	return os.WriteFile(filepath.Join(dir, loopMark), nil, 0o600)
}

func logForever(dir string) {
	file, err := os.OpenFile(filepath.Join(dir, "app.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	for err == nil {
		_, err = io.CopyN(file, rand.Reader, logPerStep)
		time.Sleep(logStep)
	}
}
