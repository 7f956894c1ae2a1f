//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// journalService is no Replayer. The state of a slot is all of its records, so one that is applied twice shows.
type journalService struct {
	mu    sync.Mutex
	slots map[api.Slot]string
}

func (s *journalService) Apply(slot api.Slot, record []byte) (any, error) {
	if string(record) == "refused" {
		return nil, errors.New("refused")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slots[slot] += string(record)
	return nil, nil
}

func (s *journalService) Snapshot(slot api.Slot, w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := io.WriteString(w, s.slots[slot])
	return err
}

func (s *journalService) Restore(slot api.Slot, r io.Reader) error {
	state, err := io.ReadAll(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slots[slot] = string(state)
	return err
}

func (s *journalService) Drop(slot api.Slot) error { return s.Restore(slot, http.NoBody) }

func (s *journalService) String() (all string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for slot := range api.Slot(256) {
		if s.slots[slot] != "" {
			all += fmt.Sprintln(slot, s.slots[slot])
		}
	}
	return all
}

// openJournal opens a node with the service, and returns when it serves all slots.
func openJournal(t *testing.T, c *cluster.Cluster, config nodesvc.Config) (node *nodesvc.Node, service *journalService, stop func()) {
	listener, err := net.Listen("tcp", config.Advertise)
	if err != nil {
		t.Fatal(err)
	}
	service = &journalService{slots: make(map[api.Slot]string)}
	config.Control, config.Service = c.APIs, service
	if node, err = nodesvc.Open(config); err != nil {
		t.Fatal(err)
	}
	server := nodesvc.NewServer(node.Guard(http.NotFoundHandler()), slog.New(slog.DiscardHandler))
	go func() { _ = server.Serve(listener) }()
	stop = func() { _ = errors.Join(server.Close(), node.Close(context.Background())) }
	t.Cleanup(stop)
	wait.For(t, "the node to serve all slots", func() bool { return node.View() != nil && len(node.Slots()) == node.View().Table.Bits.Slots() })
	return node, service, stop
}

// TestArchiveRebuildsWholeSlots rebuilds a service that is no Replayer. The new archive is refused at first, and the progress is lost,
// so each slot is filled twice.
func TestArchiveRebuildsWholeSlots(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	server := s3.Start(t)
	a, want := newLostArchive(t, server), ""
	newConfig := func(t *testing.T) nodesvc.Config {
		config := nodesvc.NewConfig()
		config.ID, config.Advertise, config.DataDir = "g1", cluster.FreeAddress(t), t.TempDir()
		config.Archive = nodesvc.ArchiveConfig{KeyFile: a.keyFile, CredentialsFile: server.CredentialsFile}
		return config
	}
	write := func(t *testing.T, node *nodesvc.Node, key int, record string) error {
		_, err := node.Update(t.Context(), fmt.Append(nil, key), func() ([]byte, error) { return []byte(record), nil })
		return err
	}
	if !t.Run("lost", func(t *testing.T) {
		c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, ControlArgs: append([]string{"--slots", "256"}, planAtOnce...)})
		node, service, _ := openJournal(t, c, newConfig(t))
		for i := range 200 {
			if i == 3 {
				a.enable(t, c)
			}
			if i%7 == 0 || i >= 195 {
				_ = write(t, node, i%5, "refused")
			}
			if err := write(t, node, i%6, fmt.Sprint(i, " ")); err != nil {
				t.Fatal(err)
			}
		}
		a.awaitUploads(t, c)
		want = service.String()
	}) {
		return
	}
	c, config := startEmpty(t, 0, nil), newConfig(t)
	node, _, stop := openJournal(t, c, config)
	server.SetFaults(func(r s3.Request) s3.Fault { return map[s3.Kind]s3.Fault{s3.Put: s3.Refuse}[r.Kind] })
	var output strings.Builder
	first := a.command(t, c)
	first.Stdout, first.Stderr = &output, &output
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the node to end", func() bool { return errors.Is(node.Err(), nodesvc.ErrRebuilt) })
	stop()
	node, service, _ := openJournal(t, c, config)
	if err := first.Wait(); err == nil || !strings.Contains(output.String(), "--no-archive") {
		t.Fatalf("%v\n%s", err, &output)
	}
	if err := write(t, node, 0, "early"); api.CodeOf(err) != api.CodeKeySuspended {
		t.Errorf("a write during the rebuild: %v", err)
	}
	a.cache = t.TempDir()
	a.rebuild(t, c, []string{"--no-archive"}, 0, "256 slots")
	if got := service.String(); got != want {
		t.Errorf("the slots have\n%s\nwant\n%s", got, want)
	}
}
