//go:build e2e && linux

package baddays

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// TestLeaderCutFromStaticNodes: unchanged servers keep their slots while only the leader cannot connect to them.
func TestLeaderCutFromStaticNodes(t *testing.T) {
	_, err := exec.LookPath("nft")
	if err != nil {
		t.Skip("nft is not installed")
	}
	cluster.Binary(t) // the isolated run uses it, too
	if !hosts.IsolateTest(t) {
		return
	}
	segment, err := hosts.NewSegment(append(nodeHosts, proxyHosts...)...)
	must(t, err)
	for name, verdict := range verdicts {
		t.Run(name, func(t *testing.T) {
			n := startControlPlane(t, segment, "--state", "none")
			for _, host := range nodeHosts {
				n.startStatic(host)
			}
			n.await("all nodes to have slots", n.checkStatic("n1", func(node api.Node) bool { return node.Slots > 0 && node.Slots < slotCount/2 }))
			clients := startLoad(t, http.MethodPost, "http://"+segment.Address("p1")+":8080/kv/", spreadKeys(t, n.control, "k"))
			before, err := n.control.Cluster(t.Context())
			must(t, err)

			n.block(verdict, []rule{{"", "n1", nodePort}, {"", "n2", nodePort}})
			for _, id := range []api.NodeID{"n1", "n2"} {
				n.await("the proxies to vouch for "+string(id), n.checkStatic(id, func(node api.Node) bool {
					return strings.HasSuffix(node.FailedCheck, api.OnlyLeaderIsCutOff)
				}))
			}
			n.await("all keys to respond", clients.allRespondAfter(time.Now().Add(faultMin)))
			after, err := n.control.Cluster(t.Context())
			must(t, err)
			if after.Change != before.Change {
				t.Errorf("the cut has led to change %d", after.Change)
			}

			n.repair()
			n.block(verdict, between("n1", append(proxyHosts, "")...))
			n.await("n1 to lend its slots", n.checkStatic("n1", func(node api.Node) bool { return node.Slots == 0 }))
		})
	}
}

func (n *network) startStatic(host string) {
	self, err := os.Executable()
	must(n.t, err)
	address := net.JoinHostPort(n.segment.Address(host), nodePort)
	path, args := n.segment.Command(host, self, programArgument, address, n.dir) // all servers have the same file
	cluster.Run(n.t, host, path, args...)
	n.await("the registration of "+host, func() error {
		_, err := n.control.Register(n.t.Context(), api.Registration{
			ID: api.NodeID(host), Address: address, Lease: api.LeaseNone, OnDown: api.OnDownReset, Check: &api.Check{TCP: true},
		})
		return err
	})
}

func (n *network) checkStatic(id api.NodeID, isRight func(api.Node) bool) func() error {
	return func() error {
		node, err := n.control.Node(n.t.Context(), id)
		if err != nil || !isRight(node) {
			return errors.Join(fmt.Errorf("%s is %s with %d slots: %s", id, node.Status, node.Slots, node.FailedCheck), err)
		}
		return nil
	}
}
