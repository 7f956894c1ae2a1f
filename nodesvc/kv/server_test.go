package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/nodesvc"
)

// A second server cannot open the same directory.
func TestDirectoryIsLocked(t *testing.T) {
	dir := t.TempDir()
	first := openServer(t, dir)
	config := testConfig(newTestControl(), dir)
	if second, err := Open(config); !errors.Is(err, durable.ErrLocked) {
		t.Errorf("Open of a second server returned %v", err)
		if err == nil {
			_ = second.Close(context.Background())
		}
	}
	expect(t, "put on the first server", do(t, first, "PUT", "/kv/a", "x"), 201, "")
}

// A server whose directory belongs to another cluster fails, and does not register.
func TestDirectoryOfOtherCluster(t *testing.T) {
	dir := t.TempDir()
	own := openServer(t, dir)
	expect(t, "put", do(t, own, "PUT", "/kv/a", "x"), 201, "")
	if err := own.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	control := newTestControl()
	table := *control.View().Table
	table.Cluster = api.ClusterID(strings.Repeat("f", 32))
	view, err := ring.NewView(control.View().Settings, &table)
	if err != nil {
		t.Fatal(err)
	}
	control.SetView(view)
	server, err := Open(testConfig(control, dir))
	if err != nil {
		t.Fatal(err)
	}
	<-server.Done()
	if !errors.Is(server.Err(), nodesvc.ErrForeignDirectory) {
		t.Errorf("the server has failed with %v", server.Err())
	}
	if err := server.Close(context.Background()); err != nil {
		t.Error(err)
	}
	select {
	case <-control.registered:
		t.Error("it registered with the other cluster")
	default:
	}
}

// Concurrent writes of different entries are all there after a restart.
func TestConcurrentWrites(t *testing.T) {
	dir := t.TempDir()
	server := openServer(t, dir)
	var running sync.WaitGroup
	for writer := range 16 {
		running.Go(func() {
			for i := range 20 {
				path := fmt.Sprintf("/kv/%d-%d", writer, i)
				if got, err := try(server, "PUT", path, strings.NewReader(path), "Stead-Key: acme"); err != nil || got.status != 201 {
					t.Errorf("%s: %v %v", path, got, err)
				}
			}
		})
	}
	running.Wait()
	if err := server.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	again := openServer(t, dir)
	for writer := range 16 {
		for i := range 20 {
			path := fmt.Sprintf("/kv/%d-%d", writer, i)
			if got := do(t, again, "GET", path, ""); got.body != path {
				t.Errorf("%s: %+v", path, got)
			}
		}
	}
}

// TestWrongNode checks that no path is served to a proxy or operator that means another node.
func TestWrongNode(t *testing.T) {
	server := openServer(t, "")
	for _, path := range []string{"/kv/a", "/v1/slots", "/livez", "/readyz", "/metrics", "/.stead/slots"} {
		expect(t, path, do(t, server, "GET", path, "", api.HeaderNode+": other"), 421, api.CodeWrongNode)
	}
}

// TestStrangers: visitors get only entries, and a page cannot pose as a proxy or learn how to.
func TestStrangers(t *testing.T) {
	server := openServer(t, "")
	id := string(server.node.View().Table.Cluster)
	const key, page = "Stead-Key: acme", "Origin: http://other.example"
	routed := api.HeaderCluster + ": " + id
	for _, path := range []string{"/v1/slots", "/livez", "/readyz", "/metrics", "/.stead/slots", "/.stead/slots/1/digest", "/.stead/peer"} {
		for _, header := range [][]string{{routed}, {routed, key}, {key}, {page}, {page, routed, "Stead-Actor: page"}} {
			expect(t, fmt.Sprint(path, header), doWithoutKey(t, server, "GET", path, "", header...), 403, api.CodeForbidden)
		}
	}
	expect(t, "the doctor", doWithoutKey(t, server, "GET", "/metrics", "", routed, "Stead-Actor: doctor"), 200, "")
	expect(t, "a visitor", doWithoutKey(t, server, "PUT", "/kv/a", "x", page, key, routed), 201, "")
	expect(t, "a page", doWithoutKey(t, server, "GET", "/kv/a", "", page, key), 403, api.CodeForbidden)
	for _, guess := range []string{api.HeaderCluster + ": 1", api.HeaderNode + ": other"} {
		got := doWithoutKey(t, server, "GET", "/kv/a", "", page, key, guess)
		expect(t, guess, got, 421, api.CodeWrongNode)
		if strings.Contains(fmt.Sprint(got.header, got.body), id) {
			t.Errorf("with %s, a page learns the cluster's id: %+v", guess, got)
		}
	}
}

// Open refuses invalid settings.
func TestInvalidConfig(t *testing.T) {
	run := func(want string, change func(*Config)) {
		t.Helper()
		config := testConfig(newTestControl(), "")
		change(&config)
		if server, err := Open(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
			if server != nil {
				_ = server.Close(context.Background())
			}
		}
	}
	run("listen address", func(c *Config) { c.Listen = "nowhere" })
	run("loopback", func(c *Config) { c.Listen, c.Node.Advertise = "0.0.0.0:0", "127.0.0.1:1" })
	run("cannot advertise", func(c *Config) { c.Listen = "0.0.0.0:0" })
	run("neither disk nor memory", func(c *Config) { c.Store = "tape" })
	run("data directory", func(c *Config) { c.Store = StoreDisk })
	run("node id", func(c *Config) { c.Node.ID = "" })
}
