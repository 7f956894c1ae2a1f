package transport

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/resolver"
	"github.com/stead-io/stead/internal/testkit/nameserver"
	"github.com/stead-io/stead/tests/wait"
)

// TestDialByName checks that connections to a name use its last addresses while the name server is down, and all of them.
func TestDialByName(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := strings.Replace(listener.Addr().String(), "127.0.0.1", "n1.test", 1)
	// A wait for the name server would delay every attempt; a busy machine delays only some.
	wait.NoError(t, func() error {
		server := nameserver.Start(t)
		server.SilenceIPv6()
		server.Set("n1.test", "127.0.0.99", "127.0.0.1") // the first one refuses connections
		names := resolver.New(server.Resolver())
		defer names.Close()
		for i := range 3 {
			began := time.Now()
			conn, err := Security{Resolver: names}.Dial(t.Context(), address, Identity{})
			if err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
			_ = conn.Close()
			if took := time.Since(began); took > time.Second {
				return fmt.Errorf("connection %d took %v", i, took)
			}
			server.Silence()
		}
		return nil
	})
}

// TestDialIPAllocations checks that a Resolver costs connections to IP addresses nothing.
func TestDialIPAllocations(t *testing.T) {
	names := resolver.New(nil)
	defer names.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // package net then fails without a connection
	count := func(security Security) float64 {
		return testing.AllocsPerRun(100, func() { _, _ = security.Dial(ctx, "127.0.0.1:80", Identity{}) })
	}
	if without, with := count(Security{}), count(Security{Resolver: names}); with > without {
		t.Errorf("%v allocations with a resolver, %v without", with, without)
	}
}
