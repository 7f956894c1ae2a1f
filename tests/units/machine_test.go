//go:build e2e && linux

package units

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// The units on this machine.
const (
	member  = "stead-control"
	proxy   = "stead-proxy"
	node    = "stead-node@n1"
	sidecar = "stead-sidecar@app1"
	service = "app1"
)

// urls has a URL for each unit that responds with a status below 300 while it serves. The addresses are those of the examples in docs/systemd.
var urls = map[string]string{
	member:  "http://10.0.0.1:7400/readyz",
	proxy:   "http://10.0.0.11:8080/kv/greeting",
	node:    "http://10.0.0.21:7500/kv/greeting",
	sidecar: "http://10.0.0.31:7500/",
	service: "http://127.0.0.1:8000/",
}

// accessLog is the only file outside of its data directory that a proxy may write.
const accessLog = "/var/log/stead/access.log"

// startOthers starts what the examples in docs/systemd have on other machines: two more members, and the sidecar's own cluster.
func startOthers(t *testing.T) {
	t.Helper()
	start := func(name, host string, flags ...string) {
		addAddress(t, host)
		cluster.Run(t, name, cluster.Binary(t), append([]string{"control", "--name", name, "--data-dir", t.TempDir(), "--service", "shop", "--insecure",
			"--listen", host + ":7400", "--raft-listen", host + ":7401"}, flags...)...)
	}
	for name, host := range map[string]string{"c2": "10.0.0.2", "c3": "10.0.0.3"} {
		start(name, host, "--join", "10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400", "--expect", "3")
	}
	start("d1", "10.0.0.4")
	configure(t, "/etc/stead/proxy.env", "STEAD_ACCESS_LOG=json", "STEAD_ACCESS_LOG_FILE="+accessLog)
	configure(t, "/etc/stead/sidecar-app1.env", "STEAD_CONTROL=10.0.0.4:7400", "STEAD_SQLITE=/var/lib/app1/{key}.db", "STEAD_CACHES=false")
	run(t, "install", "-D", "-m", "644", "/tmp/systemd/stead-sidecar@.service.d/databases.conf", "-t", "/etc/systemd/system/stead-sidecar@app1.service.d")
	for _, unit := range []string{member, proxy, node, sidecar} {
		killOnDeniedCalls(t, unit)
	}
	run(t, "systemctl", "daemon-reload")
}

func addAddress(t *testing.T, host string) {
	t.Helper()
	run(t, "ip", "address", "add", host+"/32", "dev", "lo")
}

// configure adds settings to an environment file. The last of several with the same name counts.
func configure(t *testing.T, path string, settings ...string) {
	t.Helper()
	file, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = fmt.Fprintln(file, strings.Join(settings, "\n"))
		err = errors.Join(err, file.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// write writes a file, and makes its directory.
func write(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// run runs a command that must succeed, and returns what it prints.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
	output, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, output)
	}
	return strings.TrimSpace(string(output))
}

func property(t *testing.T, unit, name string) string {
	t.Helper()
	return run(t, "systemctl", "show", "--value", "--property="+name, unit)
}

func logOf(t *testing.T, unit string) string {
	t.Helper()
	return run(t, "journalctl", "--no-pager", "--output=cat", "--lines=20", "--unit="+unit)
}

// signal sends a signal to the main process of a unit.
func signal(t *testing.T, unit string, signal syscall.Signal) {
	t.Helper()
	if signal == syscall.SIGKILL || signal == syscall.SIGSTOP {
		restarts.kills(unit)
	}
	pid, err := strconv.Atoi(property(t, unit, "MainPID"))
	if err == nil && pid > 0 {
		err = syscall.Kill(pid, signal)
	}
	if err != nil || pid == 0 {
		t.Fatalf("%s has process %d: %v", unit, pid, err)
	}
}

// recovers causes a fault, and logs how long it takes until the units serve, by other processes than before. No unit may
// restart for another reason.
func recovers(t *testing.T, fault string, cause func(), units ...string) {
	t.Helper()
	former := map[string]string{}
	for _, unit := range units {
		if serves(unit) {
			former[unit] = property(t, unit, "MainPID")
		}
	}
	began := time.Now()
	cause()
	var all sync.WaitGroup
	for _, unit := range units {
		all.Go(func() {
			if !wait.Within(wait.Limit, func() bool {
				pid := property(t, unit, "MainPID")
				return pid != "0" && pid != former[unit] && serves(unit)
			}) {
				t.Errorf("%s: %s: it does not serve again:\n%s", unit, fault, logOf(t, unit))
				return
			}
			t.Logf("%s: %s: serves again after %.1f s", unit, fault, time.Since(began).Seconds())
		})
	}
	all.Wait()
	restarts.check(t, fault)
}

func serves(unit string) bool {
	status, err := request(urls[unit], time.Second)
	return err == nil && status < http.StatusMultipleChoices
}

var client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

// request sends a request with a key, as a proxy would: a write to the key-value store, otherwise a read.
func request(url string, timeout time.Duration) (status int, err error) {
	method := http.MethodGet
	if strings.Contains(url, "/kv/") {
		method = http.MethodPut
	}
	request, err := http.NewRequest(method, url, strings.NewReader("hello"))
	if err != nil {
		return 0, err
	}
	request.Header.Set(api.HeaderKey, "greeting")
	bounded := *client
	bounded.Timeout = timeout
	response, err := bounded.Do(request)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close()
	return response.StatusCode, nil
}
