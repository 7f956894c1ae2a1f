//go:build chaos

package chaos

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	random "math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// programVariable is in the environment of the test's binary if a sidecar has started it as the program of a key.
const programVariable = "CHAOS_PROGRAM"

const (
	// One in ballastEvery writes makes the ballast, and one in ballastChangeEvery changes it: a key is not used for long.
	ballastEvery, ballastChangeEvery = 300, 10
	// The ballast is so large that logs and stores keep it in files of their own.
	ballastMin, ballastMax = 1 << 20, 6 << 20
)

// program stores one value in plain files, and knows nothing of Stead. It has the requests of `stead node` that the load sends.
//
// The file "current" names a file with the tag and the value, so a cut that has only one of the two breaks the next start. Reads come from
// memory, so they are stale unless the sidecar restarts the program after an undo.
type program struct {
	mu         sync.Mutex
	file       string // "": there is no value
	tag, value string
}

// runProgram serves the value in a directory. It returns only after an error.
func runProgram(dir, address string) error {
	p := &program{}
	if err := errors.Join(os.Chdir(dir), p.load()); err != nil {
		return err
	}
	return http.ListenAndServe(address, p)
}

func (p *program) load() error {
	name, err := os.ReadFile("current")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	content, readErr := os.ReadFile(string(name))
	p.file = string(name)
	p.tag, p.value, _ = strings.Cut(string(content), "\n")
	return errors.Join(err, readErr)
}

// ServeHTTP implements http.Handler.
func (p *program) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if strings.HasPrefix(r.URL.Path, "/kv/crashing-") { // the body names a file that counts the crashes
		_ = appendLine(string(body), "crash")
		os.Exit(1)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	status, err := p.operate(r, string(body))
	switch {
	case errors.Is(err, syscall.ENOSPC):
		w.WriteHeader(http.StatusInsufficientStorage)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		w.Header().Set("ETag", p.tag)
		if w.WriteHeader(status); status == http.StatusOK {
			_, _ = io.WriteString(w, p.value)
		}
	}
}

func (p *program) operate(r *http.Request, body string) (status int, err error) {
	exists, wanted := p.file != "", r.Header.Get("If-Match")
	switch {
	case r.Method == http.MethodPost: // the key is no longer used
		return http.StatusNoContent, os.RemoveAll("ballast")
	case r.Method != http.MethodPut && !exists:
		return http.StatusNotFound, nil
	case r.Method == http.MethodGet:
		return http.StatusOK, nil
	case r.Method == http.MethodDelete:
		if err := os.Remove("current"); err != nil {
			return 0, err
		}
		p.replace("", "", "")
		return http.StatusNoContent, nil
	case r.Header.Get("If-None-Match") != "" && exists || wanted != "" && wanted != p.tag:
		return http.StatusPreconditionFailed, nil
	default:
		return http.StatusNoContent, p.put(body, !strings.HasPrefix(r.URL.Path, "/kv/alarm"))
	}
}

// put stores a value in a new file, often in a new subdirectory.
func (p *program) put(value string, mayAddBallast bool) error {
	id := rand.Text()
	file, tag := []string{id, id + "/value", id + "/deep/er/value"}[random.IntN(3)], `"`+id+`"`
	err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(tag+"\n"+value), 0o644),
		os.WriteFile("current.new", []byte(file), 0o644), appendLine("writes.log", value))
	if err == nil && mayAddBallast {
		err = changeBallast()
	}
	if err == nil {
		err = os.Rename("current.new", "current")
	}
	if err == nil {
		p.replace(file, tag, value)
	}
	return err
}

// changeBallast may write a file that cannot be compressed. If there is one, it may overwrite a part, truncate it, or delete it.
func changeBallast() error {
	noise := func(size int64) []byte {
		content := make([]byte, size)
		_, _ = rand.Read(content) // cannot fail
		return content
	}
	info, err := os.Stat("ballast")
	switch choice := random.IntN(4); {
	case err != nil && random.IntN(ballastEvery) > 0, err == nil && random.IntN(ballastChangeEvery) > 0:
		return nil
	case err != nil:
		return os.WriteFile("ballast", noise(ballastMin+random.Int64N(1+random.Int64N(ballastMax-ballastMin))), 0o644) // most are small
	case choice == 0 || info.Size() < ballastMin/4:
		return os.Remove("ballast")
	case choice == 1:
		return os.Truncate("ballast", random.Int64N(info.Size()))
	}
	file, err := os.OpenFile("ballast", os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	offset := random.Int64N(info.Size())
	_, err = file.WriteAt(noise(random.Int64N(info.Size()-offset)), offset)
	return errors.Join(err, file.Close())
}

// replace deletes the file of the former value.
func (p *program) replace(file, tag, value string) {
	top, _, _ := strings.Cut(p.file, "/")
	_ = os.RemoveAll(top) // what stays does no harm
	p.file, p.tag, p.value = file, tag, value
}

func appendLine(path, line string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}
