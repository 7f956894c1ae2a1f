//go:build bench && linux

package bench

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// keyValueWorkload has three replicas, and reads that are linearizable. Stead's requests pass a proxy, and wait for all three replicas.
// Those of etcd go to its leader, and wait for two. kv-direct writes with Stead's routing client, which needs no proxy.
var keyValueWorkload = workload{
	name: "key-value", title: "10,000 keys with 256 bytes, three replicas", keys: 10_000,
	operations: []string{"kv-write", "kv-direct", "kv-read"}, stead: startSteadStore, peer: startEtcd,
}

var peersValue = bytes.Repeat([]byte("0123456789abcdef"), 16)

// peersClient returns a client with a connection for each caller. Paths are added to url.
func peersClient(t *testing.T, url string) *kv {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: peersClientsMax}}
	t.Cleanup(client.CloseIdleConnections)
	return &kv{http: client, url: url}
}

// expectValue checks the response to a read.
func expectValue(response []byte, err error) error {
	if err == nil && !bytes.Contains(response, peersValue) {
		err = fmt.Errorf("a read has returned %q", response)
	}
	return err
}

func startSteadStore(t *testing.T, binary string) system {
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 3, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 3, Binary: binary})
	store := peersClient(t, "http://"+c.ProxyAddrs[0]+"/kv/")
	routing, err := client.NewTransport(client.TransportConfig{Members: c.APIs})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(routing.Close)
	direct := &kv{http: &http.Client{Transport: routing}, url: "http://service/kv/"}
	return system{
		processes: slices.Concat(c.Members, c.Proxies, c.Nodes), metrics: slices.Concat(c.AdminAddrs, c.NodeAddrs),
		operations: []func(int) error{
			func(number int) error { return store.put(context.Background(), keyOf(number), peersValue) },
			func(number int) error { return direct.put(context.Background(), keyOf(number), peersValue) },
			func(number int) error { return expectValue(store.get(context.Background(), keyOf(number))) },
		},
	}
}

// runEtcd starts three members. The addresses for clients are in the system's metrics.
func runEtcd(t *testing.T) (system, error) {
	path, err := findTool("etcd", "apt-get install etcd-server, or conda install -c conda-forge etcd")
	if err != nil {
		return system{}, err
	}
	version, _ := exec.Command(path, "--version").Output() // only for the name
	line, _, _ := strings.Cut(string(version), "\n")
	s := system{name: strings.Replace(line, " Version:", "", 1)}
	var clients, peers, members []string
	for i := range 3 {
		clients, peers = append(clients, cluster.FreeAddress(t)), append(peers, "http://"+cluster.FreeAddress(t))
		members = append(members, fmt.Sprintf("e%d=%s", i, peers[i]))
	}
	for i := range members {
		name, url := fmt.Sprint("e", i), "http://"+clients[i]
		s.processes = append(s.processes, cluster.Run(t, name, path, "--name", name, "--data-dir", t.TempDir()+"/data",
			"--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peers[i],
			"--initial-advertise-peer-urls", peers[i], "--initial-cluster", strings.Join(members, ",")))
	}
	s.metrics = clients
	return s, nil
}

func dialEtcd(t *testing.T, address string) *grpc.ClientConn {
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(encodedMessages{})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// protoFields encodes a message whose fields are bytes, and are numbered from 1.
func protoFields(fields ...[]byte) (message []byte) {
	for i, field := range fields {
		message = protowire.AppendBytes(protowire.AppendTag(message, protowire.Number(i+1), protowire.BytesType), field)
	}
	return message
}

func startEtcd(t *testing.T) (system, error) {
	s, err := runEtcd(t)
	if err != nil {
		return s, err
	}
	conn := dialEtcd(t, etcdLeader(t, s.metrics))
	call := func(method string, fields ...[]byte) (response []byte, err error) {
		err = conn.Invoke(context.Background(), "/etcdserverpb.KV/"+method, protoFields(fields...), &response)
		return response, err
	}
	write := func(number int) error { _, err := call("Put", []byte(keyOf(number)), peersValue); return err }
	read := func(number int) error { return expectValue(call("Range", []byte(keyOf(number)))) }
	s.operations = []func(int) error{write, write, read}
	return s, nil
}

// etcdLeader waits for the leader, and returns its address.
func etcdLeader(t *testing.T, addresses []string) (leader string) {
	client := peersClient(t, "http://")
	wait.For(t, "etcd to elect a leader", func() bool {
		return slices.ContainsFunc(addresses, func(address string) bool {
			leader = address
			metrics, _ := client.get(t.Context(), address+"/metrics") // it may not listen yet
			return bytes.Contains(metrics, []byte("\netcd_server_is_leader 1"))
		})
	})
	return leader
}

// encodedMessages lets gRPC send and receive bytes, so that the benchmark needs none of etcd's packages.
type encodedMessages struct{}

func (encodedMessages) Name() string                        { return "proto" }
func (encodedMessages) Marshal(message any) ([]byte, error) { return message.([]byte), nil }

func (encodedMessages) Unmarshal(data []byte, message any) error {
	*message.(*[]byte) = bytes.Clone(data)
	return nil
}
