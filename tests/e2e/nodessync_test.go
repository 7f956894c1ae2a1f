//go:build e2e && linux

package e2e

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/churn"
	"github.com/stead-io/stead/tests/wait"
)

const serviceName = "_http._tcp.web.test"

// dnsmasq is a name server with SRV records. It reads them only at its start.
type dnsmasq struct {
	t       *testing.T
	address string
	process *cluster.Process
}

func (d *dnsmasq) stop() {
	if d.process != nil {
		d.process.Kill()
		d.process = nil
	}
}

func (d *dnsmasq) publish(addresses map[string]string, ending string) {
	args := []string{
		"--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/",
		"--bind-interfaces", "--listen-address=127.0.0.1", "--port=" + port(d.address),
	}
	for name, address := range addresses {
		if at := netip.MustParseAddrPort(address); name != ending {
			args = append(args, fmt.Sprintf("--srv-host=%s,%s,%d", serviceName, name, at.Port()), fmt.Sprintf("--host-record=%s,%s", name, at.Addr()))
		}
	}
	if len(addresses) == 0 {
		args = append(args, "--srv-host="+serviceName)
	}
	d.stop()
	d.process = cluster.Run(d.t, "dnsmasq", "dnsmasq", args...)
	wait.For(d.t, "dnsmasq", func() bool { return strings.Contains(d.process.Output(), "started") })
}

// TestSyncWithNameServer has the scenes of package churn, with two copies of the command.
func TestSyncWithNameServer(t *testing.T) {
	t.Parallel()
	needPrograms(t, "dnsmasq")
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, ControlArgs: append([]string{"--cache", "--keys", "url", "--slots", "256"}, planAtOnce...)})
	names, hosts := &dnsmasq{t: t, address: cluster.FreeAddress(t)}, 0
	sync := []string{"nodes", "sync", "--control", c.APIs[0], "--dns", serviceName, "--dns-server", names.address, "--missing-for", "0s"}
	watch := slices.Concat(sync, []string{"--watch", "--interval", "100ms", "--check", `{"tcp":true,"interval":"200ms","timeout":"5s"}`})
	first, second := cluster.Run(t, "sync1", cluster.Binary(t), watch...), cluster.Run(t, "sync2", cluster.Binary(t), watch...)
	churn.Run(t, churn.Setup{
		Members: c.Client, Member: c.APIs[0], Proxy: c.ProxyAddrs[0], Publish: names.publish, Break: names.stop,
		Listen: func() net.Listener {
			hosts++
			listener, err := net.Listen("tcp", cluster.FreeAddressOn(t, fmt.Sprint("127.0.1.", hosts)))
			if err != nil {
				t.Fatal(err)
			}
			return listener
		},
		Log:  func() string { return first.Output() + second.Output() },
		Once: func(flags ...string) (string, error) { return steadTry(t, c, slices.Concat(sync, flags)...) },
	})
	first.Stop()
	second.Stop()
}

// TestSyncPage: the page about lists of servers works as it is, and prints what it shows.
func TestSyncPage(t *testing.T) {
	t.Parallel()
	steps := blocks(t, "docs/services/discovery.md")
	needProgramsOf(t, steps...)
	local := strings.NewReplacer("--directory docs", "--directory ../../docs", "bin/servers", t.TempDir()+"/servers")
	for i, step := range steps {
		steps[i].script = pythonServer.ReplaceAllString(local.Replace(step.script), untilPythonServes)
	}
	followPage(t, steps, func(*testing.T, *client.Client) {})
}
