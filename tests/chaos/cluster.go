//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// clusterFleet is the cluster's processes.
var clusterFleet = Fleet{
	Members: []string{"c1", "c2", "c3"},
	Proxies: []string{"p1", "p2"},
	Nodes:   []string{"n1", "n2", "n3", "n4", "n5"},
	Small:   "n5",
	Late:    lateProxy,
}

// lateProxy is a proxy with a short deadline, so that its requests are soon too late.
const lateProxy = "p3"

// Deadlines of the proxies.
const (
	proxyDeadline = 10 * time.Second // the default
	lateDeadline  = 2 * time.Second
)

// Ports are the same for all processes, because each has its own address.
const (
	controlPort = "7400"
	raftPort    = "7401"
	proxyPort   = "7402"
	adminPort   = "7403"
	nodePort    = "7500"
)

// Cluster is the running cluster, with its network and disks.
type Cluster struct {
	config       Config
	log          *log.Logger
	counts       *counts
	fleet        Fleet
	network      *Network
	disks        map[string]*SmallDisk // of the members, and of the node with the small disk
	movedMembers sync.Map              // has the names of those that listen on otherControlPort
	processes    map[string]*Process
	foreign      *foreignCluster
	client       *client.Client
	probe        *http.Client

	stop        context.CancelFunc
	supervisors sync.WaitGroup
	failure     error // the first error of a supervisor
	failOnce    sync.Once
}

// OpenCluster makes the network and the disks, and starts all processes. It does not wait until they are ready.
func OpenCluster(config Config, logger *log.Logger, counts *counts) (*Cluster, error) {
	l := &Cluster{config: config, log: logger, counts: counts, fleet: clusterFleet, processes: map[string]*Process{},
		probe: &http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}}}
	if err := hosts.MakeMounts(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(l.path("logs"), 0o700); err != nil {
		return nil, fmt.Errorf("cannot make directory of logs: %w", err)
	}
	var err error
	if l.network, err = NewNetwork(slices.Concat(l.fleet.All(), []string{lateProxy, foreignMember}, rebuiltFleet.All())); err != nil {
		return nil, err
	}
	if err := l.mountDisks(); err != nil {
		return nil, err
	}
	if l.client, err = client.New(client.Config{Members: l.possibleMembers(), Actor: "chaos"}); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	if err := errors.Join(l.serveBucket(ctx), l.startServices(ctx)); err != nil {
		return nil, err
	}
	for _, name := range append(l.fleet.All(), lateProxy) {
		l.processes[name] = l.supervise(ctx, name, name, l.command(name)...)
		l.processes[name].Start()
	}
	l.foreign = newForeignCluster(ctx, l)
	return l, nil
}

func (l *Cluster) mountDisks() error {
	l.disks = make(map[string]*SmallDisk)
	for _, name := range append([]string{l.fleet.Small}, l.fleet.Members...) {
		disk, err := MountSmallDisk(l.path(name+".img"), l.path(name))
		if err != nil {
			return err
		}
		l.disks[name] = disk
	}
	return nil
}

// probeTimeout is the timeout of a readiness check.
const probeTimeout = time.Second

// supervise returns a process on a host. It does not run yet.
func (l *Cluster) supervise(ctx context.Context, name, on string, command ...string) *Process {
	process := NewProcess(name, on, l.path("logs", name+".log"), l.exited, command...)
	l.supervisors.Go(func() {
		if err := process.Keep(ctx); err != nil {
			l.failOnce.Do(func() { l.failure = err })
			l.stop()
		}
	})
	return process
}

func (l *Cluster) exited(name, how string) {
	l.log.Printf("%s exited unexpectedly: %s", name, how)
	l.counts.do(func(t *Tally) { t.Exits[name+" "+how]++ })
}

// Close kills all processes.
func (l *Cluster) Close() error {
	l.stop()
	l.supervisors.Wait()
	l.client.Close()
	err := l.failure
	for _, disk := range l.disks {
		err = errors.Join(err, disk.Unmount())
	}
	return err
}

func (l *Cluster) path(elements ...string) string {
	return filepath.Join(append([]string{l.config.Dir}, elements...)...)
}

func (l *Cluster) members() (addresses []string) {
	for _, name := range l.fleet.Members {
		addresses = append(addresses, l.at(name, l.controlPortOf(name)))
	}
	return addresses
}

func (l *Cluster) at(name, port string) string { return l.network.Address(name) + ":" + port }

// command returns the command line of a process.
func (l *Cluster) command(name string) []string {
	members := strings.Join(l.members(), ",")
	common := []string{"--insecure", "--data-dir", l.path(name)}
	switch name[0] {
	case 'c':
		return append([]string{l.config.Binary, "control", "--name", name, "--listen", l.at(name, l.controlPortOf(name)),
			"--raft-listen", l.at(name, raftPort), "--join", members, "--expect", fmt.Sprint(len(l.fleet.Members)),
			"--state", l.config.State, "--replicas", fmt.Sprint(l.config.Replicas), "--slots", fmt.Sprint(l.config.Slots),
			"--plan-delay", "500ms"}, common...)
	case 'p':
		deadline := proxyDeadline
		if name == lateProxy {
			deadline = lateDeadline
		}
		return append([]string{l.config.Binary, "proxy", "--id", name, "--deadline", deadline.String(), "--listen", l.at(name, proxyPort),
			"--admin-listen", l.at(name, adminPort), "--control", members, "--refuse-alarms=false"}, common...)
	default:
		if l.config.Service.hasSidecars() {
			return l.sidecarCommand(name)
		}
		return append([]string{l.config.NodeBinary, "node", "--id", name, "--listen", l.at(name, nodePort),
			"--control", members,
			"--log-bytes", fmt.Sprint(l.config.Slots * logBytesPerSlot)}, append(common, l.archiveFlags()...)...)
	}
}

// logBytesPerSlot is small, so that replicas that were away or join often need a copy instead of the log.
const logBytesPerSlot = 2 << 10

// ready reports whether a process is ready.
func (l *Cluster) ready(ctx context.Context, name string) bool {
	port := map[byte]string{'c': l.controlPortOf(name), foreignMember[0]: controlPort, 'p': adminPort, 'n': nodePort}[name[0]]
	if name[0] == 'n' && l.config.Service.hasSidecars() {
		port = adminPort
	}
	return l.readyAt(ctx, name, port)
}

func (l *Cluster) readyAt(ctx context.Context, name, port string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+l.at(name, port)+"/readyz", nil)
	if err != nil {
		return false
	}
	response, err := l.probe.Do(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// getJSON reads a JSON response.
func (l *Cluster) getJSON(ctx context.Context, url string, to any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := l.probe.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s responds with %d %s", url, response.StatusCode, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, to)
}

// timeout is how long the cluster may take to recover.
const timeout = 2 * time.Minute

// await waits until reached returns true, for at most timeout.
func await(ctx context.Context, what string, reached func(context.Context) bool) error {
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := wait.Poll(within, func() error {
		if !reached(within) {
			return fmt.Errorf("%w: waited %v for %s", ErrNotHealed, timeout, what)
		}
		return nil
	})
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// ErrNotHealed means that the cluster did not recover after the faults had ended.
var ErrNotHealed = errors.New("the cluster does not recover")

// awaitReady waits until processes are ready.
func (l *Cluster) awaitReady(ctx context.Context, names ...string) error {
	for _, name := range names {
		if err := await(ctx, name+" to be ready", func(ctx context.Context) bool { return l.ready(ctx, name) }); err != nil {
			return err
		}
	}
	return nil
}
