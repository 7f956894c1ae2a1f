//go:build e2e && linux

package install

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

// earlierPackage is built from the last release.
const earlierPackage = "stead_0.0.9-1_amd64.deb"

// TestUpgrade follows docs/operating/upgrades.md from an earlier package to today's, on three machines under load: no request fails.
func TestUpgrade(t *testing.T) {
	debian := debianRoot(t)
	prepare := func(packages string) {
		units := filepath.Join(cluster.SourceOf(t, cluster.LastRelease, "docs/systemd"), "docs/systemd")
		pack(t, cluster.BinaryOf(t, cluster.LastRelease), units, "0.0.9", filepath.Join(packages, earlierPackage))
		pack(t, cluster.Binary(t), "../../docs/systemd", "0.1.1", filepath.Join(packages, upgradePackage))
	}
	if !isolateWith(t, prepare) {
		return
	}
	l := startMachines(t, debian)
	l.installEarlier(t)
	load := startLoad(t)
	l.fetch(t, upgradePackage)
	begun := time.Now()
	t.Log(l.run(t, readFile(t, "testdata/upgrade.sh")))
	t.Logf("upgraded within %.0f s", time.Since(begun).Seconds())
	load.end(t)
	for i, m := range l.machines {
		if t.Failed() {
			t.Log(m.run(t, "journalctl --no-pager --output=cat --unit='stead-node@*' | grep -E 'WARN|ERROR' | tail -n 2"))
		}
		if version := m.run(t, fmt.Sprintf("systemctl is-active stead-control stead-proxy stead-node@n%d && /proc/$(systemctl show --value -p MainPID stead-proxy)/exe version", i+1)); !strings.Contains(version, "0.1.") {
			t.Errorf("machine %d: %s", i+1, version)
		}
	}
}

// upgradePackage is the name of the package in testdata/upgrade.sh.
const upgradePackage = "stead_0.1.1-1_amd64.deb"

// installEarlier installs the earlier package, with the settings that its documentation had.
func (l *laptop) installEarlier(t *testing.T) {
	t.Helper()
	l.fetch(t, earlierPackage)
	l.run(t, strings.ReplaceAll(section(t, "reference/by-hand.md", "Packages")[0], todaysPackage, earlierPackage))
	const control = "10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400"
	for i, m := range l.machines {
		number := i + 1
		m.run(t, fmt.Sprintf("apt-get install --no-install-recommends ./%s && mkdir -p /etc/stead/tls && "+
			"install -m 640 -g stead machine%d/* /etc/stead/tls/", earlierPackage, number))
		for name, settings := range map[string][]string{
			"control": {"member-c", "STEAD_NAME=c%[1]d", "STEAD_LISTEN=%[2]s:7400", "STEAD_RAFT_LISTEN=%[2]s:7401", "STEAD_JOIN=%[3]s", "STEAD_EXPECT=3", "STEAD_SERVICE=shop"},
			"node-n":  {"node-n", "STEAD_LISTEN=%[2]s:7500", "STEAD_CONTROL=%[3]s", "STEAD_SERVICE=shop"},
			"proxy":   {"proxy-p", "STEAD_ID=p%[1]d", "STEAD_LISTEN=%[2]s:8080", "STEAD_ADMIN_LISTEN=%[2]s:8081", "STEAD_CONTROL=%[3]s", "STEAD_INSECURE_CLIENTS=true"},
		} {
			if name == "node-n" {
				name += fmt.Sprint(number)
			}
			certificate := fmt.Sprintf("/etc/stead/tls/%s%d", settings[0], number)
			settings := append(settings[1:], "STEAD_TLS_CERT="+certificate+".pem", "STEAD_TLS_KEY="+certificate+"-key.pem", "STEAD_TLS_CA=/etc/stead/tls/ca.pem")
			content := strings.NewReplacer("%[1]d", fmt.Sprint(number), "%[2]s", address(number), "%[3]s", control).Replace(strings.Join(settings, "\n") + "\n")
			writeFile(t, filepath.Join(m.root, "etc/stead", name+".env"), content)
		}
		m.run(t, fmt.Sprintf("systemctl enable --now --no-block stead-control stead-node@n%d stead-proxy", number))
	}
	t.Log(l.run(t, strings.ReplaceAll(section(t, "reference/by-hand.md", "Packages")[3], "stead doctor", "stead nodes")))
}

// load writes and reads through all proxies until it ends.
type load struct {
	stop             chan struct{}
	clients          sync.WaitGroup
	requests, errors atomic.Int64
	first            atomic.Pointer[string] // error
}

const clientsPerProxy = 4

func startLoad(t *testing.T) *load {
	l := &load{stop: make(chan struct{})}
	t.Cleanup(func() { l.clients.Wait() })
	for client := range machinesCount * clientsPerProxy {
		url := fmt.Sprintf("http://%s:8080/kv/client%d-", address(client%machinesCount+1), client)
		l.clients.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-l.stop:
					return
				case <-t.Context().Done():
					return
				case <-time.After(10 * time.Millisecond):
				}
				key, value := url+fmt.Sprint(i%100), fmt.Sprint(i)
				if _, err := request(http.MethodPut, key, value); err != nil {
					l.fail(err)
				} else if got, err := request(http.MethodGet, key, ""); err != nil || got != value {
					l.fail(fmt.Errorf("GET %s: %q in place of %q, %w", key, got, value, err))
				}
				l.requests.Add(2)
			}
		})
	}
	return l
}

func (l *load) fail(err error) {
	l.errors.Add(1)
	text := time.Now().Format(time.TimeOnly) + " " + err.Error()
	l.first.CompareAndSwap(nil, &text)
}

func (l *load) end(t *testing.T) {
	t.Helper()
	close(l.stop)
	l.clients.Wait()
	t.Logf("%d requests, %d errors", l.requests.Load(), l.errors.Load())
	if first := l.first.Load(); first != nil {
		t.Errorf("%d of %d requests failed, the first: %s", l.errors.Load(), l.requests.Load(), *first)
	}
}

var client = &http.Client{Timeout: cluster.Timeout, Transport: &http.Transport{MaxIdleConnsPerHost: clientsPerProxy}}

func request(method, url, body string) (string, error) {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	return send(request)
}

func send(request *http.Request) (string, error) {
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s %s", request.Method, request.URL, response.Status, content)
	}
	return string(content), err
}
