//go:build e2e && linux

package e2e

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// TestDoctorBehindTunnel: the operator's computer has no route to the cluster except a tunnel or a balancer. The doctor finds what it finds
// on a machine of the cluster.
func TestDoctorBehindTunnel(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	expectWell := func(t *testing.T, d diagnosis, quorum string) {
		t.Helper()
		for _, finding := range d.Findings {
			if finding.Level != "ok" && finding.Check != "quorum" && finding.Check != "disks" { // the disk of this machine may be full
				t.Errorf("%+v", finding)
			}
		}
		if !d.says("ok", "quorum", quorum) && !d.says("warn", "quorum", quorum) || !d.says("ok", "log", "has just committed") {
			t.Errorf("%+v", d)
		}
	}
	t.Run("one member", func(t *testing.T) {
		c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 1})
		expectWell(t, diagnoseFromOutside(t, c, c.APIs[0]), "there is only one member")
	})
	for name, hasTLS := range map[string]bool{"three members": false, "three members with TLS": true} {
		t.Run(name, func(t *testing.T) {
			c := cluster.Start(t, cluster.Options{Members: 3, Proxies: 1, Nodes: 2, TLS: hasTLS})
			leader := c.Leader()
			first, second := (leader+1)%3, (leader+2)%3
			for _, targets := range [][]string{{c.APIs[leader]}, {c.APIs[first]}, c.APIs} {
				expectWell(t, diagnoseFromOutside(t, c, targets...), "3 of 3 voters respond")
			}

			c.Members[first].Kill()
			d := diagnoseFromOutside(t, c, c.APIs[first], c.APIs[second], c.APIs[leader])
			if !d.says("warn", "members", c.Members[first].Name+" at") || !d.says("warn", "quorum", "2 of 3") || !d.says("ok", "nodes", "2 up") {
				t.Errorf("without one member: %+v", d)
			}
			c.Members[second].Kill()
			if d := diagnoseFromOutside(t, c, c.APIs[leader]); !d.says("fail", "quorum", "1 of 3 voters respond: nothing can change") {
				t.Errorf("without two members: %+v", d)
			}
		})
	}
}

// diagnoseFromOutside runs the doctor in a network of its own. Its only way out is a port whose connections go to the targets in turn.
func diagnoseFromOutside(t *testing.T, c *cluster.Cluster, targets ...string) (d diagnosis) {
	t.Helper()
	command := exec.Command(cluster.Binary(t), "doctor", "-o", "json")
	command.Env = append(os.Environ(), c.Environment()...)
	var (
		running sync.WaitGroup
		output  []byte
		err     error
	)
	running.Go(func() {
		runtime.LockOSThread() // it is never unlocked, so the thread ends with the goroutine
		var listener net.Listener
		if listener, err = listenInOwnNetwork(); err != nil {
			return
		}
		defer listener.Close()
		running.Go(func() { balance(listener, targets) })
		command.Args = append(command.Args, "--control", listener.Addr().String())
		output, _ = command.Output() // the exit code follows from the findings
	})
	running.Wait()
	if errors.Is(err, os.ErrPermission) {
		t.Skip("a network namespace needs root")
	}
	if err := errors.Join(err, json.Unmarshal(output, &d)); err != nil {
		t.Fatalf("%v in %s", err, output)
	}
	return d
}

// listenInOwnNetwork moves the thread into a network that has only loopback.
func listenInOwnNetwork() (net.Listener, error) {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(socket)
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return nil, err
	}
	loopback.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		return nil, err
	}
	return net.Listen("tcp", "127.0.0.250:0")
}

// balance connects clients to the targets in turn, also to those that are down, until the listener is closed.
func balance(listener net.Listener, targets []string) {
	var copying sync.WaitGroup
	defer copying.Wait()
	for turn := 0; ; turn++ {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", targets[turn%len(targets)])
		if err != nil {
			_ = near.Close()
			continue
		}
		for from, to := range map[net.Conn]net.Conn{near: far, far: near} {
			copying.Go(func() {
				_, _ = io.Copy(to, from) // either side may break the connection
				_ = to.Close()
			})
		}
	}
}
