//go:build bench && linux

package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// roleOneTenant is a program for one tenant. Its arguments are address and directory.
const roleOneTenant = "one tenant"

// oneTenantMain reads a small file for GET, and writes it for other methods. The parameter "do" names one of oneTenantDoes instead.
func oneTenantMain() {
	path := filepath.Join(os.Args[2], "note")
	log.Fatal(http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var err error
		if what := r.URL.Query().Get("do"); what != "" {
			err = oneTenantDoes(what, path, w, r.Body)
		} else if r.Method != http.MethodGet {
			err = os.WriteFile(path, []byte(time.Now().String()), 0o600)
		} else {
			note, _ := os.ReadFile(path) // a new key has none
			_, _ = w.Write(note)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})))
}

// keptOpen is the file beside a download.
var keptOpen *os.File

func oneTenantDoes(what, path string, w io.Writer, body io.Reader) (err error) {
	const mebibyte = 1 << 20
	switch what {
	case "upload", "upload-synced":
		file, err := os.Create(path + ".upload")
		if err == nil {
			_, err = io.Copy(file, body)
		}
		if what == "upload-synced" {
			err = errors.Join(err, file.Sync())
		}
		return errors.Join(err, file.Close())
	case "visit", "publish":
		return serveVisit(filepath.Dir(path), what == "publish", body)
	case "remove":
		return os.Remove(path + ".upload")
	case "open":
		if keptOpen, err = os.Create(path + ".open"); err == nil {
			_, err = keptOpen.Write(bytes.Repeat([]byte("x"), 48*mebibyte))
		}
	case "download":
		_, err = w.Write(make([]byte, 16*mebibyte))
	case "files":
		began := time.Now().UnixNano()
		for i := 0; i < 5000 && err == nil; i++ {
			dir := fmt.Sprint(path, ".", began, ".", i/500)
			err = errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(fmt.Sprint(dir, "/", i), []byte(dir), 0o600))
		}
	default:
		return takeShared(what, filepath.Dir(path))
	}
	return err
}
