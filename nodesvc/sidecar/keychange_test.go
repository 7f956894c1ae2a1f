//go:build linux

package sidecar

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/gate"
	"github.com/stead-io/stead/tests/tier"
)

// deleteKey deletes a key as the node does, and reports whether it had state.
func (g *gated) deleteKey(ctx context.Context, key string) (existed bool, err error) {
	err = g.sidecar.changes().around(ctx, []byte(key), true, func(held context.Context) error {
		existed = g.exists(key)
		return g.sidecar.node.UpdateParts(held, []byte(key), g.sidecar.state().Install(g.slot(key), []byte(key), nil))
	})
	return existed, err
}

func (g *gated) exists(key string) bool {
	_, err := g.sidecar.state().Key(g.slot(key), []byte(key))
	return err == nil
}

func (g *gated) mustDelete(t *testing.T, key string) {
	t.Helper()
	if existed, err := g.deleteKey(t.Context(), key); err != nil || !existed {
		t.Fatalf("the key existed: %v, %v", existed, err)
	}
	if left, _ := filepath.Glob(g.database(key) + "*"); len(left) > 0 || g.exists(key) {
		t.Fatalf("the key is left, or its files %v", left)
	}
}

// begin sends the head of a request, and returns its connection once the service has it. The service then calls respond.
func (g *gated) begin(t *testing.T, key, head string, respond func(net.Conn)) net.Conn {
	arrived := make(chan struct{}, 2)
	g.serve(key, func(conn net.Conn, _ *http.Request) { arrived <- struct{}{}; respond(conn) })
	conn, err := net.Dial("tcp", g.sidecar.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, head+"\r\nHost: x\r\n"+api.HeaderKey+": "+key+"\r\n\r\n")
	<-arrived
	return conn
}

func TestADeletionComesAfterTheLastWrites(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	run := func(name string, test func(t *testing.T, g *gated, key string)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := openGated(t, keepers{sqlite: true}, func(c *Config) { c.MoveGrace = min(5*time.Second, gate.MoveGraceMax) })
			test(t, g, g.newKey())
		})
	}
	run("of a job", func(t *testing.T, g *gated, key string) {
		g.insert(t, key)
		g.mustDelete(t, key)
	})
	run("of a room whose socket it closes", func(t *testing.T, g *gated, key string) {
		socket := g.begin(t, key, "GET / HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: chat", func(conn net.Conn) {
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: chat\r\n\r\n")
			_, _ = io.Copy(io.Discard, conn)
			g.insert(t, key)
		})
		_, _ = socket.Read(make([]byte, 1))
		g.mustDelete(t, key)
	})
}

func TestPagesOfABrokenCopyAreDeleted(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	g := openGated(t, keepers{sqlite: true})
	source, target, state := g.newKey(), g.newKey(), g.sidecar.state()
	g.insert(t, source)
	awaitInService(t, "the source", func() bool { return g.exists(source) })
	view, err := state.ViewKey(g.slot(source), []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	var image bytes.Buffer
	if _, err := view.WriteTo(&image); errors.Join(err, view.Close()) != nil {
		t.Fatal(err)
	}
	isStaged := func() bool { keys, _ := state.StagedKeys(g.slot(target)); return len(keys) > 0 }
	err = g.sidecar.changes().around(t.Context(), []byte(target), false, func(held context.Context) error {
		for record := range state.Install(g.slot(target), []byte(target), &image) {
			if _, err := g.sidecar.node.Update(held, []byte(target), func() ([]byte, error) { return record, nil }); err != nil || isStaged() {
				return errors.Join(err, io.ErrClosedPipe)
			}
		}
		return nil
	})
	if !errors.Is(err, io.ErrClosedPipe) || g.exists(target) {
		t.Fatalf("the copy was not broken off: %v", err)
	}
	awaitInService(t, "the pages to go", func() bool { return !isStaged() })
	if err := g.sidecar.changes().around(t.Context(), []byte("a/b"), false, nil); api.CodeOf(err) != api.CodeBadKey {
		t.Errorf("a copy to a key that no file can have: %v", err)
	}
}
