//go:build bench && linux

package bench

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// keepalived moves the address between proxies that know nothing of it, by VRRP.
type keepalived struct {
	*floatingBench
	address   netip.Prefix
	dir       string
	processes map[string]*cluster.Process
}

// keepalivedConfig has the default of every setting that has one: among them an advertisement a second.
const keepalivedConfig = `
vrrp_instance floating {
	interface eth0
	virtual_router_id 51
	priority %d
	virtual_ipaddress {
		%s
	}
}
`

// newKeepalived returns nil if keepalived is not installed.
func newKeepalived(b *floatingBench, address netip.Prefix) floatingSystem {
	if _, err := exec.LookPath("keepalived"); err != nil {
		b.t.Log("keepalived is not installed: apt-get install keepalived")
		return nil
	}
	return &keepalived{b, address, b.t.TempDir(), make(map[string]*cluster.Process)}
}

func (k *keepalived) start(host string) {
	k.cluster.StartProxy(host)
	config := fmt.Sprintf(keepalivedConfig, 100+len(k.processes), k.address)
	k.must(os.WriteFile(k.file(host, ".conf"), []byte(config), 0o644))
	path, args := k.segment.Command(host, "keepalived", "--dont-fork", "--log-console", "--vrrp",
		"--use-file", k.file(host, ".conf"), "--pid", k.file(host, ".pid"), "--vrrp_pid", k.file(host, ".vrrp.pid"))
	k.processes[host] = cluster.Run(k.t, "keepalived on "+host, path, args...)
}

func (k *keepalived) signal(host string, signal syscall.Signal) {
	process := k.processes[host]
	if signal != syscall.SIGTERM {
		k.cluster.Proxies[host].Signal(signal)
		for _, child := range cluster.ChildrenOf(process.PID()) {
			_ = syscall.Kill(child, signal)
		}
	}
	process.Signal(signal)
}

func (k *keepalived) restart(host string) {
	k.processes[host].StopOrKill()
	_ = hosts.IP(host, fmt.Sprintf("addr del %s dev eth0", k.address)) // a killed one has left it, and the files
	_ = os.Remove(k.file(host, ".pid"))
	_ = os.Remove(k.file(host, ".vrrp.pid"))
	k.cluster.Proxies[host].StopOrKill()
	k.cluster.Proxies[host].Start()
	k.processes[host].Start()
}

func (k *keepalived) file(host, suffix string) string { return filepath.Join(k.dir, host+suffix) }
