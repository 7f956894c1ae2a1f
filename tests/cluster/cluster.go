// Package cluster starts whole clusters of real processes for tests: the stead binary, with sockets on loopback and
// data on disk. It owns processes and ports, but no assertions about them.
//
// The clusters have patient timers: a leader survives a pause of 2 s, and a node one of 10 s. Benchmarks set RealTimers, and so do tests of
// elections or of a failover after a silence.
//
// [Cluster.Settle] returns when no change is running, every slot has its replicas, and every member, node and proxy has the newest ring.
// Start calls it; call it again after each change or fault. Start sidecars with RunNode, so that Settle waits for them too.
//
// A difference that a sidecar's audit finds fails the test, unless the test sets MayDiffer.
package cluster

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/safedir"
	"github.com/stead-io/stead/tests/wait"
)

// Options describe a cluster.
type Options struct {
	Members, Proxies, Nodes int
	ControlArgs             []string // added to each member's flags
	NodeArgs                []string // added to each node's flags
	MemberDisk              string   // size of each member's own disk, such as 16m; "" for a common disk
	// ClientAlarms lets clients use the alarms of a service.
	ClientAlarms bool
	// DNS starts a DNS server in every member, and gives each proxy a separate address: 127.0.0.11, .12 …
	DNS bool
	// TLS gives every process a certificate, and the client an operator's.
	TLS bool
	// CertificateLife, with TLS, is the life of the certificates of members, nodes and proxies. Each member then has an intermediate.
	CertificateLife time.Duration
	// Token is what the client and the commands authenticate with.
	Token string
	// State is the cluster's state setting, none by default. Replicas is the number of replicas of each slot, 1 by
	// default.
	State    api.State
	Replicas int
	// DefaultReplicas leaves the number of replicas to the members.
	DefaultReplicas bool
	// Binary is the path of another build of stead. By default, it is built from the source.
	Binary string
	// Dir has the data directories. By default, it is a temporary one.
	Dir string
	// RealTimers gives members and nodes the default timers for elections and failover, instead of patient ones. It is for tests of those
	// timers, and for benchmarks.
	RealTimers bool
}

// operatorName is the name in the certificate of the client and the commands.
const operatorName = "ann"

// Cluster is a running cluster. Its processes are numbered from 0.
type Cluster struct {
	t       testing.TB
	dir     string
	binary  string
	options Options
	issued  map[transport.Identity]transport.Files
	// service is the name of an added service, or "" for the first one. nodesDir has the data directories of its nodes.
	service, nodesDir string
	// nodeProcesses has the processes of Nodes, RunNode and Adopt.
	nodeProcesses map[api.NodeID]*Process

	Members, Proxies, Nodes []*Process
	APIs                    []string // of the members, host:port
	DNSAddrs                []string // of the members, host:port, with Options.DNS
	ProxyAddrs, AdminAddrs  []string
	NodeAddrs               []string
	Client                  *client.Client
}

// Start runs a cluster and waits until it has settled.
func Start(t testing.TB, options Options) *Cluster {
	t.Helper()
	c := &Cluster{t: t, dir: cmp.Or(options.Dir, t.TempDir()), binary: options.Binary, options: options,
		issued: make(map[transport.Identity]transport.Files), nodeProcesses: make(map[api.NodeID]*Process)}
	c.nodesDir = c.dir
	if options.Dir == "" {
		t.Cleanup(func() { _ = safedir.RemoveAll(c.dir) }) // the files of releases are read-only
	}
	if c.binary == "" {
		c.binary = Binary(t)
	}
	c.initPKI()
	for range options.Members {
		c.APIs = append(c.APIs, FreeAddress(t))
		if options.DNS {
			c.DNSAddrs = append(c.DNSAddrs, FreeAddress(t))
		}
	}
	for i := range options.Members {
		if options.MemberDisk != "" {
			SmallDisk(t, c.MemberDir(i), options.MemberDisk)
		}
		c.Members = append(c.Members, c.runMember(fmt.Sprintf("c%d", i+1), c.binary, c.memberArgs(i)...))
	}
	c.Connect()
	c.Await("a leader", func(ctx context.Context) bool {
		cluster, err := c.Client.Cluster(ctx)
		return err == nil && cluster.Leader != ""
	})
	for range options.Nodes {
		c.AddNode()
	}
	for range options.Proxies {
		c.AddProxy()
	}
	if options.Nodes > 0 {
		c.assign()
	}
	c.Settle()
	return c
}

// AwaitMembers waits until each member has contact with a leader. An election needs only a majority.
func (c *Cluster) AwaitMembers() {
	c.t.Helper()
	for _, address := range c.APIs {
		c.awaitReady(transport.RoleMember, address)
	}
}

func (c *Cluster) awaitReady(role transport.Role, address string) {
	c.t.Helper()
	c.Await(fmt.Sprintf("%s %s to be ready", role, address), func(ctx context.Context) bool {
		return c.get(ctx, role, address, "/readyz", nil) == nil
	})
}

// Dir returns the data directory of a process of the cluster, by its name: c1, p1, n1.
func (c *Cluster) Dir(name string) string { return filepath.Join(c.dir, name) }

// MemberDir is a member's data directory.
func (c *Cluster) MemberDir(i int) string { return filepath.Join(c.dir, fmt.Sprintf("c%d", i+1)) }

func (c *Cluster) memberArgs(i int) []string {
	name := fmt.Sprintf("c%d", i+1)
	args := []string{"control", "--name", name, "--data-dir", c.MemberDir(i),
		"--listen", c.APIs[i], "--raft-listen", "127.0.0.1:0",
		"--join", strings.Join(c.APIs, ","), "--expect", fmt.Sprint(len(c.APIs))}
	args = append(args, c.stateArgs()...)
	if c.options.DNS {
		args = append(args, "--dns-listen", c.DNSAddrs[i])
	}
	args = append(args, c.TLSArgs(transport.RoleMember, name)...)
	return append(args, c.options.ControlArgs...)
}

func (c *Cluster) stateArgs() []string {
	args := []string{"--state", string(cmp.Or(c.options.State, api.StateNone))}
	if c.options.DefaultReplicas {
		return args
	}
	return append(args, "--replicas", fmt.Sprint(max(1, c.options.Replicas)))
}

// AddMember starts a member with an empty directory that joins the first one. It takes part once `stead members add`
// names it. It is appended to Members and APIs.
func (c *Cluster) AddMember(name string, extra ...string) *Process {
	c.t.Helper()
	address := FreeAddress(c.t)
	args := append([]string{"control", "--name", name, "--data-dir", filepath.Join(c.dir, name),
		"--listen", address, "--raft-listen", "127.0.0.1:0", "--join", c.APIs[0]}, append(c.stateArgs(), c.options.ControlArgs...)...)
	member := c.runMember(name, Binary(c.t), append(args, extra...)...)
	c.Members, c.APIs = append(c.Members, member), append(c.APIs, address)
	return member
}

// Connect replaces the client by one with the current addresses of the members.
func (c *Cluster) Connect() {
	c.t.Helper()
	made, err := client.New(client.Config{
		Members: c.APIs, Service: c.service, Actor: "test",
		Security: c.Security(transport.RoleOperator, operatorName), Token: func() string { return c.options.Token },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(made.Close)
	c.Client = made
}

// RestartMembersElsewhere stops all members and starts them on other ports.
func (c *Cluster) RestartMembersElsewhere() {
	c.t.Helper()
	for i, member := range c.Members {
		member.Stop()
		c.APIs[i] = FreeAddress(c.t)
	}
	for i, member := range c.Members {
		member.Start(c.memberArgs(i)...)
	}
	c.Connect()
}

// AddNode starts another node of the key-value store. More flags may follow those of Options.
func (c *Cluster) AddNode(extra ...string) *Process {
	c.t.Helper()
	i := len(c.Nodes)
	name, address := fmt.Sprintf("n%d", i+1), FreeAddress(c.t)
	args := []string{"node", "--id", name, "--listen", address,
		"--data-dir", filepath.Join(c.nodesDir, name), "--control", strings.Join(c.APIs, ",")}
	args = append(args, c.serviceArgs(name)...)
	args = append(append(args, c.options.NodeArgs...), extra...)
	node := c.RunNode(c.t, name, c.binary, args...)
	c.Nodes, c.NodeAddrs = append(c.Nodes, node), append(c.NodeAddrs, address)
	return node
}

// RunNode is Run for a node that the test configures itself, such as a sidecar. See Adopt.
func (c *Cluster) RunNode(t testing.TB, id, path string, args ...string) *Process {
	t.Helper()
	return c.Adopt(c.Run(t, id, path, args...))
}

// Adopt makes Settle wait for a process whose name is the id of its node. It replaces an earlier process of that name.
func (c *Cluster) Adopt(node *Process) *Process {
	c.nodeProcesses[api.NodeID(node.Name)] = node
	return node
}

// AddProxy starts one more proxy.
func (c *Cluster) AddProxy(extra ...string) *Process {
	c.t.Helper()
	i := len(c.Proxies)
	host := "127.0.0.1"
	if c.options.DNS {
		host = fmt.Sprintf("127.0.0.%d", 11+i)
	}
	c.ProxyAddrs, c.AdminAddrs = append(c.ProxyAddrs, FreeAddressOn(c.t, host)), append(c.AdminAddrs, FreeAddress(c.t))
	proxy := Run(c.t, fmt.Sprintf("p%d", i+1), c.binary, append(c.ProxyArgs(i), extra...)...)
	c.Proxies = append(c.Proxies, proxy)
	return proxy
}

// ProxyArgs are the flags of a proxy, with the current addresses of the members.
func (c *Cluster) ProxyArgs(i int) []string {
	name := fmt.Sprintf("p%d", i+1)
	args := []string{"proxy", "--id", name, "--listen", c.ProxyAddrs[i], "--admin-listen", c.AdminAddrs[i],
		"--data-dir", filepath.Join(c.dir, name), "--control", strings.Join(c.APIs, ",")}
	if c.options.ClientAlarms {
		args = append(args, "--refuse-alarms=false")
	}
	return append(args, c.TLSArgs(transport.RoleProxy, name)...)
}

// Await polls until reached returns true, and returns how long that took. Each call has a second.
func (c *Cluster) Await(what string, reached func(context.Context) bool) time.Duration {
	c.t.Helper()
	return wait.For(c.t, what, func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		return reached(ctx)
	})
}

// assign distributes the slots evenly when all nodes are registered. With state none, a node that joins late would get none otherwise.
func (c *Cluster) assign() {
	c.t.Helper()
	c.Await("the nodes to register", func(ctx context.Context) bool {
		cluster, err := c.Client.Cluster(ctx)
		return err == nil && cluster.Nodes.Up >= len(c.Nodes)
	})
	c.Await("a rebalance", func(ctx context.Context) bool {
		_, err := c.Client.Rebalance(ctx)
		return err == nil
	})
}

// AwaitProxy waits until a proxy is ready and routes by the newest ring. Unlike Settle, it lets slots go on moving.
func (c *Cluster) AwaitProxy(i int) {
	c.t.Helper()
	c.awaitReady(transport.RoleProxy, c.AdminAddrs[i])
	c.AwaitConverged()
}

// AwaitConverged waits until all proxies route by the newest ring. It is for tests that look at a cluster before it has settled.
func (c *Cluster) AwaitConverged() {
	c.t.Helper()
	c.Await("the proxies to catch up", func(ctx context.Context) bool {
		list, err := c.Client.Proxies(ctx)
		if err != nil {
			return false
		}
		caughtUp := 0
		for _, proxy := range list.Proxies {
			if proxy.Status == "up" && proxy.Version == list.Version {
				caughtUp++
			}
		}
		return caughtUp >= len(c.Proxies)
	})
}

// CheckNoCutOff fails the test if a member has ever taken a node or a proxy for cut off.
func (c *Cluster) CheckNoCutOff() {
	c.t.Helper()
	for _, member := range c.Members {
		member.CheckNoCutOff()
	}
}

// Leader returns the index of the leader.
func (c *Cluster) Leader() int {
	c.t.Helper()
	leader := -1
	c.Await("a leader", func(ctx context.Context) bool {
		cluster, err := c.Client.Cluster(ctx)
		if err != nil {
			return false
		}
		for _, member := range cluster.Members {
			for i, address := range c.APIs {
				if member.Leader && member.API == c.Scheme()+"://"+address {
					leader = i
				}
			}
		}
		return leader >= 0
	})
	return leader
}

// Static registers a node that is not a process of the cluster.
func (c *Cluster) Static(id, address string) api.RegisterResponse {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), Timeout)
	defer cancel()
	response, err := c.Client.Register(ctx, api.Registration{ID: api.NodeID(id), Address: address, Lease: api.LeaseNone})
	if err != nil {
		c.t.Fatal(err)
	}
	return response
}
