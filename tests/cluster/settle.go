package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/wait"
)

const (
	// settleMax only ends a test that hangs. It is longer than Timeout, because nodes may have to copy every slot on a busy machine.
	settleMax = 5 * time.Minute
	// roundMax limits one round of requests to the leader and to all processes.
	roundMax = 20 * time.Second
	// changesMax is the largest page of the history.
	changesMax = 1000
)

// Settle is the barrier of all tests with processes. It returns when all of this holds for one version of the ring:
//
//   - The leader has every running node as up, and every killed, stopped or paused one as down.
//   - No change is pending or running.
//   - Every slot has its wanted primary and its wanted replicas in sync, except those on nodes that are down.
//   - Every running member, proxy and node has that version.
//
// Settle reads linearizably, and reads the version again after it has asked the last process. If it gives up, it names what was behind.
// It fails at once if a process has exited that the test has neither ended nor awaited with Ended.
//
// It asks the processes in Members, Proxies and Nodes, and those of RunNode and Adopt. It takes other nodes, such as static ones, as the
// leader has them. A test that drains a node or lets one join while a replica is down has to wait for something weaker: that change goes
// on running.
func (c *Cluster) Settle() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), settleMax)
	defer cancel()
	if err := wait.Poll(ctx, c.CheckSettled); err != nil {
		c.t.Fatalf("the cluster has not settled after %v: %v", settleMax, err)
	}
}

// CheckSettled looks once, and returns what Settle would still wait for.
func (c *Cluster) CheckSettled() error {
	ctx, cancel := context.WithTimeout(client.WithConsistency(context.Background(), "linearizable"), roundMax)
	defer cancel()
	cluster, err := c.Client.Cluster(ctx)
	if err != nil {
		return err
	}
	r := &round{c: c, cluster: cluster}
	// The nodes come before the changes: a node that is up has made the change for its join.
	for _, check := range []func(context.Context) error{
		r.checkStatuses, r.checkChanges, r.checkSlots, r.checkMembers, r.checkProxies, r.checkNodes, r.checkVersion,
	} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	return nil
}

// round is one look at the cluster. Each of its checks returns what is behind, or nil.
type round struct {
	c       *Cluster
	cluster api.Cluster  // at the beginning
	nodes   []api.Node   // set by checkStatuses
	feed    api.SlotFeed // set by checkSlots; empty with state none
}

func (r *round) checkStatuses(ctx context.Context) error {
	list, err := r.c.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	r.nodes = list.Nodes
	for id, process := range r.c.nodeProcesses {
		node, isRegistered := r.node(id)
		switch runs := process.runs(); {
		case runs && !isRegistered:
			return fmt.Errorf("node %s runs, but has not registered", id)
		case runs && node.Status != api.NodeUp:
			return fmt.Errorf("node %s runs, but is %s", id, node.Status)
		case !runs && isRegistered && node.Status != api.NodeDown:
			return fmt.Errorf("node %s does not run, but is %s", id, node.Status)
		}
	}
	return nil
}

func (r *round) node(id api.NodeID) (node api.Node, isRegistered bool) {
	if i := slices.IndexFunc(r.nodes, func(node api.Node) bool { return node.ID == id }); i >= 0 {
		return r.nodes[i], true
	}
	return api.Node{}, false
}

func (r *round) checkChanges(ctx context.Context) error {
	list, err := r.c.Client.Changes(ctx, 0, changesMax)
	for _, change := range list.Changes {
		if change.Status == api.ChangePending || change.Status == api.ChangeRunning {
			return fmt.Errorf("change %d (%s) is %s: %+v", change.ID, change.Cause, change.Status, change.Progress)
		}
	}
	return err
}

func (r *round) checkSlots(ctx context.Context) (err error) {
	available := 0
	for _, node := range r.nodes {
		if node.Status != api.NodeDown && !node.Draining {
			available++
		}
	}
	if r.cluster.Recovering > 0 || r.cluster.Unassigned > 0 && available > 0 {
		return fmt.Errorf("%d slots are recovering, and %d have no node", r.cluster.Recovering, r.cluster.Unassigned)
	}
	if cmp.Or(r.cluster.Settings.State, api.StateNone) == api.StateNone {
		return nil // the ring alone places the slots
	}
	if r.feed, err = r.c.Client.Slots(ctx); err != nil {
		return err
	}
	for _, slot := range r.feed.Slots {
		if !isPlaced(slot, min(r.feed.Settings.Replicas, available), r.feed.Nodes) {
			return fmt.Errorf("slot %d has the primary %q and %v in sync, and wants %v", slot.Slot, slot.Primary, slot.ISR, slot.Want)
		}
	}
	return nil
}

// isPlaced reports whether a slot wants at least that many replicas, and has them as far as their nodes are not down.
func isPlaced(slot api.SlotConfig, replicas int, nodes []api.SlotNode) bool {
	isLive := func(id api.NodeID) bool {
		return slices.ContainsFunc(nodes, func(node api.SlotNode) bool { return node.ID == id && node.Status != api.NodeDown })
	}
	var inSync []api.NodeID
	for _, replica := range slot.ISR {
		if slices.ContainsFunc(nodes, func(node api.SlotNode) bool { return node.IsUp(replica) }) {
			inSync = append(inSync, replica.Node)
		}
	}
	if slot.Primary != "" && !isLive(slot.Primary) {
		return len(inSync) == 0 // no replica can take over
	}
	if len(slot.Want) < replicas || len(slot.Want) > 0 && isLive(slot.Want[0]) && slot.Primary != slot.Want[0] {
		return false
	}
	wanted := slices.DeleteFunc(slices.Clone(slot.Want), func(id api.NodeID) bool { return !isLive(id) })
	slices.Sort(wanted)
	slices.Sort(inSync)
	return slices.Equal(inSync, wanted)
}

func (r *round) checkMembers(ctx context.Context) error {
	for i, member := range r.c.Members {
		if !member.runs() {
			continue
		}
		if err := r.checkRing(ctx, transport.RoleMember, r.c.APIs[i], r.c.servicePath("/v1/cluster?consistency=stale")); err != nil {
			return fmt.Errorf("member %s: %w", member.Name, err)
		}
	}
	return nil
}

// checkProxies also waits for each proxy's beat, because DNS and the doctor go by what the leader knows.
func (r *round) checkProxies(ctx context.Context) error {
	list, err := r.c.Client.Proxies(ctx)
	if err != nil {
		return err
	}
	for i, proxy := range r.c.Proxies {
		if !proxy.runs() {
			continue
		}
		if !slices.ContainsFunc(list.Proxies, func(known api.Proxy) bool {
			return string(known.ID) == proxy.Name && known.Status == api.ProxyUp && known.Version == r.cluster.Version
		}) {
			return fmt.Errorf("proxy %s has not told the leader that it has ring %s", proxy.Name, r.cluster.Version)
		}
		if err := r.checkRing(ctx, transport.RoleProxy, r.c.AdminAddrs[i], r.c.servicePath("/v1/ring")); err != nil {
			return fmt.Errorf("proxy %s: %w", proxy.Name, err)
		}
	}
	return nil
}

func (r *round) checkNodes(ctx context.Context) error {
	for _, node := range r.nodes {
		process := r.c.nodeProcesses[node.ID]
		if process == nil || node.Status == api.NodeDown {
			continue
		}
		err := r.checkRoles(ctx, node)
		if err == nil && slices.Contains(r.c.Nodes, process) { // only the key-value store shows its version on the port for proxies
			err = r.checkRing(ctx, transport.RoleNode, api.HostPort(node.Address), "/v1/slots")
		}
		if err != nil {
			return fmt.Errorf("node %s: %w", node.ID, err)
		}
	}
	return nil
}

// checkRoles checks that a node has the newest epoch of each of its slots, and has taken up its role in it.
func (r *round) checkRoles(ctx context.Context, node api.Node) error {
	if len(r.feed.Slots) == 0 {
		return nil
	}
	type holding struct {
		Slot  api.Slot
		Role  string
		Epoch api.Epoch
	}
	var list []holding
	if err := r.c.get(ctx, transport.RoleNode, api.HostPort(node.Address), api.ReservedPrefix+"slots", &list); err != nil {
		return err
	}
	held := make(map[api.Slot]holding)
	for _, has := range list {
		held[has.Slot] = has
	}
	for _, slot := range r.feed.Slots {
		want := holding{Slot: slot.Slot, Role: "backup", Epoch: slot.Epoch}
		if slot.Primary == node.ID {
			want.Role = "primary"
		}
		if has := held[slot.Slot]; slot.Holds(node.ID) && has != want {
			return fmt.Errorf("its role in slot %d is %q at epoch %d, not %q at epoch %d", slot.Slot, has.Role, has.Epoch, want.Role, want.Epoch)
		}
	}
	return nil
}

// checkRing checks that a process is ready, and that its response for a path has the round's version of the ring.
func (r *round) checkRing(ctx context.Context, role transport.Role, address, path string) error {
	if err := r.c.get(ctx, role, address, "/readyz", nil); err != nil {
		return err
	}
	var shown struct{ Version api.Version }
	if err := r.c.get(ctx, role, address, path, &shown); err != nil {
		return err
	}
	if shown.Version != r.cluster.Version {
		return fmt.Errorf("it has ring %s, not %s", shown.Version, r.cluster.Version)
	}
	return nil
}

func (r *round) checkVersion(ctx context.Context) error {
	now, err := r.c.Client.Cluster(ctx)
	if err == nil && (now.Version != r.cluster.Version || now.Change != r.cluster.Change) {
		return fmt.Errorf("the ring goes on changing: it was %s after change %d, and is %s after change %d",
			r.cluster.Version, r.cluster.Change, now.Version, now.Change)
	}
	return err
}

// get sends an operator's request to one process. It decodes the response into body, unless that is nil.
func (c *Cluster) get(ctx context.Context, role transport.Role, address, path string, body any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Scheme()+"://"+address+path, nil)
	if err != nil {
		return err
	}
	if role == transport.RoleMember && c.options.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.options.Token)
	}
	via := c.Security(transport.RoleOperator, operatorName).ForService(c.serviceSettings).Transport(transport.Identity{Role: role})
	via.DisableKeepAlives = true
	response, err := via.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("cannot get %s: %w", path, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(response.Body) // the status says enough without it
		return fmt.Errorf("cannot get %s: %s %s", path, response.Status, problem)
	}
	if body == nil {
		return nil
	}
	return json.NewDecoder(response.Body).Decode(body)
}
