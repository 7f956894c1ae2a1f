//go:build e2e && linux

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/history"
	"github.com/stead-io/stead/tests/chaos"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var (
	faultsTime    = flag.Duration("faults-time", 15*time.Second, "duration of the faults of TestSQLiteUnderFaults")
	faultsBinary  = flag.String("faults-binary", "", "another build of stead for their nodes, such as one of tests/chaos/mutants")
	faultsService = flag.String("faults-service", "python3 ../chaos/service.py", "command of their services, to which address, port and directory are added")
	faultsClients = flag.Int("faults-clients", 8, "number of clients under these faults")
	faultsKeys    = flag.Int("faults-keys", 12, "number of keys that they use at a time")
	faultsSeed    = flag.Uint64("faults-seed", 0, "seed of these faults; 0: by the clock")
)

// sqliteTimeout is the timeout of requests.
const sqliteTimeout = 5 * time.Second

// sqliteNode is a sidecar with a service that knows nothing of it.
type sqliteNode struct {
	id      api.NodeID
	address string
	dir     string   // of the databases
	flags   []string // of the sidecar, beside the usual ones
	sidecar *cluster.Process
	service *cluster.Process // nil: the sidecar starts it
	ended   uint64           // start of the sidecar that was stopped or killed last
}

// holds reports whether the node is an in-sync replica of a slot.
func (n *sqliteNode) holds(slot api.SlotConfig) bool {
	return slices.ContainsFunc(slot.ISR, func(replica api.Replica) bool { return replica.Node == n.id })
}

// noteStart is called before the sidecar ends.
func (n *sqliteNode) noteStart(c *cluster.Cluster) {
	if node, err := c.Client.Node(context.Background(), n.id); err == nil {
		n.ended = node.Boot
	}
}

func startSQLiteNode(t *testing.T, c *cluster.Cluster, id string, isChild bool, flags ...string) *sqliteNode {
	t.Helper()
	n := &sqliteNode{id: api.NodeID(id), address: cluster.FreeAddress(t), dir: t.TempDir(), flags: flags}
	upstream := cluster.FreeAddress(t)
	args := []string{"sidecar", "--id", id, "--listen", n.address, "--control", c.APIs[0], "--data-dir", t.TempDir(),
		"--sqlite", filepath.Join(n.dir, "{key}.db"), "--upstream", upstream}
	args = append(args, flags...)
	service := append(strings.Fields(*faultsService), "127.0.0.1", port(upstream), n.dir)
	if isChild {
		args = append(append(args, "--"), service...)
	} else {
		args = append(args, "--caches=false")
		n.service = cluster.Run(t, id+"'s service", service[0], service[1:]...)
	}
	n.sidecar = c.RunNode(t, id, cmp.Or(*faultsBinary, cluster.Binary(t)), args...)
	return n
}

// signalService sends a signal to the service alone.
func (n *sqliteNode) signalService(signal syscall.Signal) {
	if n.service != nil {
		n.service.Signal(signal)
		return
	}
	for _, child := range cluster.ChildrenOf(n.sidecar.PID()) {
		_ = syscall.Kill(child, signal) // it may have ended
	}
}

// killService kills the service alone, and starts again what has ended.
func (n *sqliteNode) killService(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	if n.service != nil {
		n.service.Kill()
		n.service.Start()
		return
	}
	awaitRecovery(t, string(n.id)+" to have started its service", func(context.Context) bool {
		return len(cluster.ChildrenOf(n.sidecar.PID())) > 0
	})
	n.noteStart(c)
	n.signalService(syscall.SIGKILL)
	n.sidecar.Ended()
	n.sidecar.Start()
}

// TestSQLiteUnderFaults: while processes are killed and paused and nodes come and go, a service in plain Python loses no acknowledged
// write, and no value that was read is gone later. At the end, all databases are whole and all replicas equal, and a
// cluster that is rebuilt from the archive has the same values.
func TestSQLiteUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	seed := *faultsSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano() % 1_000_000)
	}
	t.Logf("-faults-seed %d", seed)
	a := newLostArchive(t, nil)
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2,
		ControlArgs: []string{"--slots", "256", "--plan-delay", "100ms"}})
	nodes := []*sqliteNode{
		startSQLiteNode(t, c, "n1", true, a.flags...), startSQLiteNode(t, c, "n2", true, a.flags...), startSQLiteNode(t, c, "n3", false, a.flags...),
	}
	c.Settle()
	a.enable(t, c)

	recorder, err := history.Open(filepath.Join(t.ArtifactDir(), "journal"), *faultsKeys)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	results, acknowledgedWrites := map[string]int{}, 0
	operations := chaos.NewOperations(recorder, *faultsClients, func(o history.Operation, name string, acknowledged bool) {
		mu.Lock()
		defer mu.Unlock()
		results[o.Kind.String()+" "+name]++
		if acknowledged {
			acknowledgedWrites++
		}
	})
	proxy := "http://" + c.ProxyAddrs[0]
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for client := range *faultsClients {
		clients.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(client)))
			for {
				select {
				case <-stop:
					return
				case <-time.After(50 * time.Millisecond):
				}
				ctx, cancel := context.WithTimeout(context.Background(), sqliteTimeout)
				operations.SendRandom(ctx, client, recorder.Key(random.IntN(*faultsKeys)), random, proxy, 0)
				cancel()
			}
		})
	}
	nodes = injectFaults(t, c, nodes, rand.New(rand.NewPCG(seed, uint64(*faultsClients))))
	close(stop)
	clients.Wait()
	t.Logf("%d acknowledged writes; %v", acknowledgedWrites, results)
	select {
	case invalid := <-operations.Invalid():
		t.Error(invalid)
	default:
	}
	checkSQLite(t, c, nodes, recorder, operations)
	checkRebuiltSQLite(t, c, a, recorder, operations)
	if acknowledgedWrites == 0 {
		t.Error("no write was acknowledged")
	}
}

// injectFaults injects one fault after another, each when the cluster has recovered from the previous one. In between, a node joins.
func injectFaults(t *testing.T, c *cluster.Cluster, nodes []*sqliteNode, random *rand.Rand) []*sqliteNode {
	faults := []struct {
		name   string
		inject func(n *sqliteNode)
	}{
		{"kill -9, while another sidecar is paused,", func(n *sqliteNode) {
			other := nodes[(slices.Index(nodes, n)+1)%len(nodes)]
			other.sidecar.Signal(syscall.SIGSTOP)
			time.Sleep(500 * time.Millisecond)
			n.noteStart(c)
			n.sidecar.Kill()
			other.sidecar.Signal(syscall.SIGCONT)
			n.sidecar.Start()
		}},
		{"kill -9 of the sidecar", func(n *sqliteNode) { n.noteStart(c); n.sidecar.Kill(); n.sidecar.Start() }},
		{"kill -9 of the service", func(n *sqliteNode) { n.killService(t, c) }},
		{"kill -9 of both", func(n *sqliteNode) {
			n.noteStart(c)
			n.signalService(syscall.SIGKILL)
			n.sidecar.Kill()
			if n.service != nil {
				n.service.Kill()
				n.service.Start()
			}
			n.sidecar.Start()
		}},
		{"a pause of the sidecar", func(n *sqliteNode) {
			n.sidecar.Signal(syscall.SIGSTOP)
			time.Sleep(3 * time.Second)
			n.sidecar.Signal(syscall.SIGCONT)
		}},
		{"a pause of the service", func(n *sqliteNode) {
			n.signalService(syscall.SIGSTOP)
			time.Sleep(2 * time.Second)
			n.signalService(syscall.SIGCONT)
		}},
		{"a drain", func(n *sqliteNode) {
			awaitRecovery(t, string(n.id)+" to be up", func(ctx context.Context) bool {
				node, err := c.Client.Node(ctx, n.id)
				return err == nil && node.Status == api.NodeUp && node.Boot != n.ended
			})
			if _, err := c.Client.Drain(t.Context(), n.id); err != nil {
				t.Fatal(err)
			}
			awaitRecovery(t, string(n.id)+" to hold no slots", func(ctx context.Context) bool {
				feed, err := c.Client.Slots(ctx)
				return err == nil && !slices.ContainsFunc(feed.Slots, n.holds)
			})
			if _, err := c.Client.Undrain(t.Context(), n.id); err != nil {
				t.Fatal(err)
			}
		}},
		{"a restart", func(n *sqliteNode) { n.noteStart(c); n.sidecar.Stop(); n.sidecar.Start() }},
	}
	began := time.Now()
	for i := 0; time.Since(began) < *faultsTime; i++ {
		if i == len(faults)/2 {
			nodes = append(nodes, startSQLiteNode(t, c, "n4", false, nodes[0].flags...))
			c.Settle()
		}
		if i%len(faults) == 0 {
			random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
		}
		fault, node := faults[i%len(faults)], nodes[random.IntN(len(nodes))]
		t.Logf("%v: %s of %s", time.Since(began).Round(time.Millisecond), fault.name, node.id)
		fault.inject(node)
		c.Settle()
	}
	return nodes
}

// recoveryMax is how long the cluster may take to recover. It copies slots under load.
const recoveryMax = 5 * time.Minute

// awaitRecovery polls until reached returns true. Each call has sqliteTimeout.
func awaitRecovery(t *testing.T, what string, reached func(context.Context) bool) {
	t.Helper()
	hasRecovered := wait.Within(recoveryMax, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), sqliteTimeout)
		defer cancel()
		return reached(ctx)
	})
	if !hasRecovered {
		t.Fatalf("waited %v for %s", recoveryMax, what)
	}
}

// checkSQLite reads all keys, and checks their histories, their databases, and that all replicas are equal.
func checkSQLite(t *testing.T, c *cluster.Cluster, nodes []*sqliteNode, recorder *history.Recorder, operations *chaos.Operations) {
	t.Helper()
	byID := map[string]*sqliteNode{}
	for _, n := range nodes {
		byID[string(n.id)] = n
	}
	read := func(key string) (database string) {
		var node, why string
		awaitRecovery(t, "a response for "+key, func(ctx context.Context) bool {
			node, why = operations.ReadLast(ctx, 0, key, "http://"+c.ProxyAddrs[0])
			return why == ""
		})
		return filepath.Join(byID[node].dir, key+".db")
	}
	for _, key := range recorder.Keys() {
		if err := checkServedDatabase(t.Context(), func() string { return read(key) }); err != nil {
			t.Error(err)
		}
		if err := history.Check(recorder.Operations(key)); err != nil {
			text, _ := json.MarshalIndent(recorder.Operations(key), "", " ")
			t.Errorf("%s: %v\n%s", key, err, text)
		}
	}
	feed, err := c.Client.Slots(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, slot := range feed.Slots {
		awaitRecovery(t, fmt.Sprintf("equal replicas of slot %d", slot.Slot), func(ctx context.Context) bool {
			digests := map[string]bool{}
			for _, replica := range slot.ISR {
				got, err := try(ctx, "GET", fmt.Sprintf("http://%s/.stead/slots/%d/digest", byID[string(replica.Node)].address, slot.Slot), nil)
				if err != nil || got.status != 200 {
					return false
				}
				digests[string(got.body)] = true
			}
			return len(digests) == 1
		})
	}
}

// checkServedDatabase checks the file that locate returns. After the last fault, a slot may still return to its node, and the node that
// served it meanwhile removes its files. Only then is the file on the new node checked instead.
func checkServedDatabase(ctx context.Context, locate func() string) error {
	for path := locate(); ; {
		damage := chaos.CheckIntegrity(ctx, []string{path})
		if damage == nil {
			return nil
		}
		next := locate()
		if _, err := os.Stat(path); !os.IsNotExist(err) || next == path {
			return damage
		}
		path = next
	}
}
