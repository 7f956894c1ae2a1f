package sidecar

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// programMain is a program for one tenant. Files in its directory say how it starts, and the first segment of a path what it does.
func programMain(address string) {
	dir := os.Getenv("DATA")
	has := func(name string) bool { _, err := os.Stat(filepath.Join(dir, name)); return err == nil }
	write := func(name, content string) error {
		return os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644)
	}
	_ = write("started", strconv.Itoa(os.Getpid()))
	if has("fails") {
		fmt.Println("the settings are wrong")
		os.Exit(3)
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		for <-signals; has("stubborn"); {
			<-signals
		}
		_ = write("saved", "at SIGTERM")
		os.Exit(0)
	}()
	listener, err := net.Listen(map[bool]string{true: "unix", false: "tcp"}[strings.HasPrefix(address, "/")], address)
	if err == nil {
		err = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			verb, name, _ := strings.Cut(r.URL.Path[1:], "/")
			body, _ := io.ReadAll(r.Body)
			result, err := programDoes(verb, name, string(body), write, w, r)
			if err != nil {
				http.Error(w, err.Error(), http.StatusConflict)
			}
			_, _ = io.WriteString(w, result)
		}))
	}
	fmt.Println(err)
	os.Exit(1)
}

func programDoes(verb, name, body string, write func(name, content string) error, w http.ResponseWriter, r *http.Request) (string, error) {
	full := name
	if !filepath.IsAbs(name) {
		full = filepath.Join(os.Getenv("DATA"), name)
	}
	switch verb {
	case "read":
		content, err := os.ReadFile(full)
		return string(content), err
	case "write":
		return "", write(name, body)
	case "remove":
		return "", os.Remove(full)
	case "ghost": // keeps a deleted file open, with as many bytes as the body says
		size, _ := strconv.Atoi(body)
		path := filepath.Join(os.TempDir(), name)
		file, err := syscall.Open(path, syscall.O_WRONLY|syscall.O_CREAT, 0o600)
		err = errors.Join(err, os.Remove(path))
		for piece := make([]byte, 1<<20); err == nil && size > 0; size -= len(piece) {
			_, err = syscall.Write(file, piece)
		}
		return "", err
	case "later":
		time.AfterFunc(50*time.Millisecond, func() { _ = write(name, body) })
	case "link":
		return "", os.Symlink(body, full)
	case "crash":
		_, _ = syscall.Open(full, syscall.O_WRONLY|syscall.O_TRUNC, 0) // it stays open: a file that is closed is whole, and may be replicated
		os.Exit(2)
	case "up": // refuses what has not passed a proxy, and all requests while a file exists
		if _, err := os.Stat(full); err == nil || r.Header.Get("X-Forwarded-Proto") != "https" {
			w.WriteHeader(http.StatusForbidden)
		}
	case "env":
		return os.Getenv(name), nil
	case "download":
		size, _ := strconv.Atoi(name)
		w.Header().Set("Content-Length", strconv.Itoa(size))
		_, _ = io.CopyN(w, rand.Reader, int64(size))
	case "echo": // switches protocols
		conn, buffered, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
			_, _ = io.Copy(conn, buffered.Reader)
			_ = conn.Close()
		}
	case "spin": // for a second of CPU, in a process that ends. ulimit -t counts ticks, and so less on a busy machine
		return "", exec.Command("sh", "-c", `while read -r stat </proc/$$/stat; set -- $stat; [ $((${14} + ${15})) -lt 100 ]; do :; done`).Run()
	case "daemon":
		child := exec.Command("sleep", "600")
		child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := child.Start(); err != nil {
			return "", err
		}
		return strconv.Itoa(child.Process.Pid), nil
	case "connect":
		var dialer net.Dialer
		dialer.SetMultipathTCP(true) // which Landlock does not check
		conn, err := dialer.Dial("tcp", name)
		if err != nil {
			return "", err
		}
		return "", conn.Close()
	case "signal":
		pid, _ := strconv.Atoi(name)
		return "", syscall.Kill(pid, 0)
	}
	return strconv.Itoa(os.Getpid()), nil
}
