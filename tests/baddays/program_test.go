//go:build e2e && linux

package baddays

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
)

// programArgument makes the test's binary the program of a key.
const programArgument = "serve"

// runProgram adds the body of each POST to a file, and responds to a GET with that file. It returns only after an error.
func runProgram(address, dir string) error {
	path := filepath.Join(dir, "writes")
	routes := http.NewServeMux()
	routes.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, path) })
	routes.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		if err := appendTo(path, r.Body); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	addGreedyRoutes(routes, dir)
	return http.ListenAndServe(address, routes)
}

func appendTo(path string, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}
