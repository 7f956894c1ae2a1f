//go:build e2e && linux

package units

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/wait"
)

// TestUnitsRecover causes each fault that a unit must survive without an operator, and logs how long that takes.
func TestUnitsRecover(t *testing.T) {
	if !underSystemd(t) {
		return
	}
	startOthers(t)
	lateAddresses(t)
	for _, unit := range []string{member, node, proxy, sidecar, service} {
		recovers(t, "kill -9", func() { signal(t, unit, syscall.SIGKILL) }, unit)
	}
	recovers(t, "kill -9 of the service behind it", func() { signal(t, service, syscall.SIGKILL) }, sidecar)
	recovers(t, "kill -9, then its directory belongs to root, as after a copy", func() {
		run(t, "chown", "-R", "root", "/var/lib/stead/node-n1")
		signal(t, node, syscall.SIGKILL)
	}, node)
	portInUse(t)
	handOver(t)
	restartUnderLoad(t)
	frozen := []string{member, node, proxy, sidecar}
	recovers(t, "frozen", func() {
		for _, unit := range frozen {
			signal(t, unit, syscall.SIGSTOP)
		}
	}, frozen...)
	emptyDisk(t)
	removedNode(t)
	floatingAddress(t)
	lateCertificate(t)
}

// lateAddresses starts everything on a machine whose network comes up later than systemd expects.
func lateAddresses(t *testing.T) {
	all := []string{member, node, proxy, sidecar, service}
	restarts.blocks(member, node, proxy, sidecar)
	run(t, "systemctl", append([]string{"enable"}, all...)...)
	run(t, "systemctl", append([]string{"start", "--no-block"}, all...)...)
	const late = 15 * time.Second
	time.Sleep(late) // systemd's own limit is five starts in ten seconds
	recovers(t, fmt.Sprintf("started %v before its address was there", late), func() {
		for _, host := range []string{"10.0.0.1", "10.0.0.11", "10.0.0.21", "10.0.0.31"} {
			addAddress(t, host)
		}
	}, member, node, proxy, sidecar)
	run(t, "test", "-s", accessLog)
}

// portInUse has another process take the port of a proxy that has crashed.
func portInUse(t *testing.T) {
	const taken = 3 * time.Second
	restarts.blocks(proxy)
	recovers(t, fmt.Sprintf("kill -9, then another process has its port for %v", taken), func() {
		signal(t, proxy, syscall.SIGKILL)
		var listener net.Listener
		wait.For(t, "the process to end", func() (free bool) {
			var err error
			listener, err = net.Listen("tcp", "10.0.0.11:8080")
			return err == nil
		})
		time.Sleep(taken)
		_ = listener.Close()
	}, proxy)
}

// handOver replaces the proxy's process, as for a new binary. systemd must watch the new one from then on.
func handOver(t *testing.T) {
	recovers(t, "replaced with SIGUSR2", func() { signal(t, proxy, syscall.SIGUSR2) }, proxy)
	recovers(t, "kill -9 of the process that has replaced another one", func() { signal(t, proxy, syscall.SIGKILL) }, proxy)
}

// restartUnderLoad replaces the service, as for a new version: the sidecar first finishes its requests.
func restartUnderLoad(t *testing.T) {
	done := make(chan error, 1)
	go func() {
		status, err := request(urls[sidecar]+"slow", 10*time.Second)
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("status %d", status)
		}
		done <- err
	}()
	time.Sleep(slowRequest / 4)
	recovers(t, "its service was stopped and started", func() {
		run(t, "systemctl", "stop", service)
		run(t, "systemctl", "start", service)
	}, sidecar)
	if err := <-done; err != nil {
		t.Errorf("a request that was in progress when the service was restarted: %v", err)
	}
}

// emptyDisk has a member lose its directory: it must not vote before an operator has run the command that its log names.
func emptyDisk(t *testing.T) {
	restarts.blocks(member)
	run(t, "systemctl", "stop", member)
	if err := os.RemoveAll("/var/lib/stead/control"); err != nil {
		t.Fatal(err)
	}
	run(t, "systemctl", "start", member)
	const command = "stead members replace c1 c1"
	wait.For(t, "the log of "+member+" to name the command", func() bool { return strings.Contains(logOf(t, member), command) })
	time.Sleep(3 * time.Second) // until the operator has read it
	recovers(t, "its directory was emptied, then an operator ran "+command, func() {
		run(t, "env", "STEAD_CONTROL=10.0.0.2:7400", "sh", "-c", command)
	}, member)
}

// removedNode removes a node that runs: it stays stopped until an operator lets it in again.
func removedNode(t *testing.T) {
	const second = "stead-node@n2"
	settings, err := os.ReadFile("/etc/stead/node-n1.env")
	if err != nil {
		t.Fatal(err)
	}
	content := strings.Replace(string(settings), "10.0.0.21", "10.0.0.22", 1)
	if err := os.WriteFile("/etc/stead/node-n2.env", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	addAddress(t, "10.0.0.22")
	run(t, "systemctl", "start", second)
	wait.For(t, second+" to register", func() bool { return strings.Contains(logOf(t, second), `"registered"`) })
	run(t, "env", "STEAD_CONTROL=10.0.0.2:7400", "stead", "nodes", "remove", "n2", "--force")
	began := time.Now()
	wait.For(t, second+" to end", func() bool { return property(t, second, "ActiveState") == "failed" })
	if status := property(t, second, "ExecMainStatus"); status != "78" {
		t.Errorf("the removed node has ended with %s", status)
	}
	time.Sleep(2 * time.Second)
	if state := property(t, second, "ActiveState"); state != "failed" {
		t.Errorf("the removed node is %s", state)
	}
	t.Logf("%s: removed from the cluster: it ends after %.1f s and stays stopped", second, time.Since(began).Seconds()-2)
}

// floatingAddress gives the proxy an address that it adds to an interface itself, which its unit permits only with an addition.
func floatingAddress(t *testing.T) {
	run(t, "install", "-D", "-m", "644", "/tmp/systemd/stead-proxy.service.d/floating-addresses.conf", "-t", "/etc/systemd/system/stead-proxy.service.d")
	run(t, "systemctl", "daemon-reload")
	configure(t, "/etc/stead/proxy.env", "STEAD_LISTEN=0.0.0.0:8080", "STEAD_ADVERTISE=10.0.0.11:8080", "STEAD_VIP=10.0.0.100/32", "STEAD_VIP_INTERFACE=lo")
	urls[proxy] = "http://10.0.0.100:8080/kv/greeting"
	recovers(t, "kill -9, and new settings with a floating address", func() { signal(t, proxy, syscall.SIGKILL) }, proxy)
}

// lateCertificate starts the proxy before the files of its certificate are there.
func lateCertificate(t *testing.T) {
	configure(t, "/etc/stead/proxy.env", "STEAD_CLIENT_TLS_CERT=/etc/stead/proxy-p1.pem", "STEAD_CLIENT_TLS_KEY=/etc/stead/proxy-p1-key.pem")
	urls[proxy] = "https://10.0.0.100:8080/kv/greeting"
	const late = 3 * time.Second
	restarts.blocks(proxy)
	recovers(t, fmt.Sprintf("kill -9, and its certificate comes %v late", late), func() {
		signal(t, proxy, syscall.SIGKILL)
		time.Sleep(late)
		run(t, "stead", "pki", "init", "--dir", "/tmp/pki")
		run(t, "stead", "pki", "issue", "--dir", "/tmp/pki", "proxy", "p1", "--out", "/etc/stead")
		run(t, "chown", "stead", "/etc/stead/proxy-p1.pem", "/etc/stead/proxy-p1-key.pem")
	}, proxy)
}
