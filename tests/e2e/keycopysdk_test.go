//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// textService is a Keyed service for a cluster of one node. A key's state is a text.
type textService struct {
	nodesvc.Keyed // for the methods that no test calls
	texts         sync.Map
	node          *nodesvc.Node

	afterChange atomic.Pointer[func()] // runs after the next change, whose outcome then gets lost
	isLosing    atomic.Bool            // that change has begun
	onAlarm     atomic.Pointer[http.HandlerFunc]
}

func (s *textService) Apply(_ api.Slot, record []byte) (any, error) {
	var change [2]string
	err := json.Unmarshal(record, &change)
	s.texts.Store(change[0], change[1])
	return nil, err
}

func (*textService) Snapshot(api.Slot, io.Writer) error { return nil }
func (*textService) Restore(api.Slot, io.Reader) error  { return nil }
func (*textService) Drop(api.Slot) error                { return nil }

// Keys is called only at the start, when the service is empty.
func (*textService) Keys(api.Slot) iter.Seq2[nodesvc.KeyState, error] {
	return func(func(nodesvc.KeyState, error) bool) {}
}

func (s *textService) text(key string) string {
	stored, _ := s.texts.Load(key)
	text, _ := stored.(string)
	return text
}

func (s *textService) Key(slot api.Slot, key []byte) (nodesvc.KeyState, error) {
	_, err := s.ViewKey(slot, key)
	return nodesvc.KeyState{Key: key, Bytes: int64(len(s.text(string(key))))}, err
}

type textView struct {
	io.WriterTo
	io.Closer
}

func (s *textService) ViewKey(_ api.Slot, key []byte) (nodesvc.View, error) {
	if text := s.text(string(key)); text != "" {
		return textView{strings.NewReader(text), http.NoBody}, nil
	}
	return nil, fs.ErrNotExist
}

func (s *textService) Install(_ api.Slot, key []byte, image io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		s.isLosing.Store(s.afterChange.Load() != nil)
		if image == nil {
			image = http.NoBody
		}
		text, err := io.ReadAll(image)
		record, _ := json.Marshal([2]string{string(key), string(text)})
		yield(record, err)
	}
}

func (s *textService) write(t *testing.T, key, text string) {
	if _, err := s.node.Update(t.Context(), []byte(key), func() ([]byte, error) { return json.Marshal([2]string{key, text}) }); err != nil {
		t.Error(err)
	}
}

// losingResponses breaks off the response to a copy or a deletion while afterChange is set.
func (s *textService) losingResponses(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isChange := r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, api.NodeKeysPath)
		if !isChange {
			next.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(losingWriter{w, &s.isLosing}, r)
		if s.isLosing.Swap(false) {
			(*s.afterChange.Swap(nil))()
			panic(http.ErrAbortHandler)
		}
	})
}

// losingWriter drops what is written while isLosing is set.
type losingWriter struct {
	http.ResponseWriter
	isLosing *atomic.Bool
}

func (w losingWriter) Write(part []byte) (int, error) {
	if w.isLosing.Load() {
		return len(part), nil
	}
	return w.ResponseWriter.Write(part)
}

func (w losingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func startTextService(t *testing.T) (*cluster.Cluster, *textService) {
	c := cluster.Start(t, cluster.Options{Members: 1, State: api.StateManaged, ControlArgs: append([]string{"--slots", "256"}, planAtOnce...)})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, config := &textService{}, nodesvc.NewConfig()
	config.ID, config.Advertise, config.Control, config.Service = "n1", listener.Addr().String(), c.APIs, s
	if s.node, err = nodesvc.Open(config); err != nil {
		t.Fatal(err)
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*s.onAlarm.Load())(w, r) })
	server := nodesvc.NewServer(s.losingResponses(s.node.Guard(handler)), slog.New(slog.DiscardHandler))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = errors.Join(server.Close(), s.node.Close(context.Background())) })
	wait.NoError(t, func() error {
		if _, _, err := s.node.Scheduled(t.Context(), []byte("a"), "any"); err != nil || len(s.node.Slots()) < 256 {
			return errors.Join(errors.New("the node does not serve all slots, with alarms"), err)
		}
		return nil
	})
	return c, s
}

// TestServiceCopiesAndDeletesKeys loses responses and holds up alarms at chosen moments.
func TestServiceCopiesAndDeletesKeys(t *testing.T) {
	t.Parallel()
	c, s := startTextService(t)
	t.Run("lost responses", func(t *testing.T) { checkLostResponses(t, s) })
	t.Run("alarm in progress", func(t *testing.T) { checkDeletionAwaitsAlarm(t, c, s) })
	t.Run("alarm that deletes its key", func(t *testing.T) {
		deleted := make(chan error, 1)
		s.onAlarm.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			deleted <- s.node.DeleteKey(r.Context(), nodesvc.KeyOf(r.Context()))
		})))
		s.write(t, "trial", "text")
		if err := s.node.Schedule(t.Context(), []byte("trial"), api.Alarm{Name: "expire", Path: "/kv/trial"}); err != nil {
			t.Fatal(err)
		}
		if err := <-deleted; err != nil || s.text("trial") != "" {
			t.Errorf("%v, %q", err, s.text("trial"))
		}
	})
}

func checkLostResponses(t *testing.T, s *textService) {
	f := func(to string, replace bool, meanwhile func(), wantCode api.Code, want string) {
		t.Helper()
		s.write(t, "source", "first")
		s.afterChange.Store(&meanwhile)
		err := s.node.CopyKey(t.Context(), []byte("source"), []byte(to), replace)
		if api.CodeOf(err) != wantCode || s.text(to) != want || s.afterChange.Load() != nil {
			t.Errorf("copy to %s: %v, %q", to, err, s.text(to))
		}
	}
	f("a", false, func() {}, "", "first")
	f("b", false, func() { s.write(t, "source", "second") }, "", "first")
	f("c", false, func() { s.write(t, "c", "later") }, api.CodeOutcomeUnknown, "later")
	f("c", true, func() { s.write(t, "c", "still later") }, api.CodeOutcomeUnknown, "still later")
	f("c", true, func() { s.write(t, "c", "still later") }, "", "first") // as if the first attempt had not arrived

	s.afterChange.Store(new(func() {}))
	if err := s.node.DeleteKey(t.Context(), []byte("a")); err != nil || s.text("a") != "" {
		t.Errorf("a deletion whose response is lost: %v", err)
	}
	if err := s.node.DeleteKey(t.Context(), []byte("a")); api.CodeOf(err) != api.CodeKeyUnknown {
		t.Errorf("a second deletion: %v", err)
	}
}

// checkDeletionAwaitsAlarm deletes a key whose alarm writes to it and schedules itself again, without end.
func checkDeletionAwaitsAlarm(t *testing.T, c *cluster.Cluster, s *textService) {
	key, tick := []byte("busy"), api.Alarm{Name: "tick", Path: "/kv/busy"}
	var sent atomic.Int64
	isWaiting, proceed := context.WithCancel(t.Context())
	defer proceed()
	s.onAlarm.Store(new(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		sent.Add(1)
		<-isWaiting.Done()
		s.write(t, "busy", "tick")
		if err := s.node.Schedule(r.Context(), key, tick); err != nil {
			t.Error(err)
		}
	})))
	if err := s.node.Schedule(t.Context(), key, tick); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the alarm", func() bool { return sent.Load() > 0 })
	deleted, err := c.Client.DeleteKey(t.Context(), api.KeyDelete{Key: "busy"}, func(progress api.KeyProgress) {
		if progress.Step == "waiting for an alarm" {
			proceed()
		}
	})
	_, found, errFind := s.node.Scheduled(t.Context(), key, "tick")
	if err != nil || errFind != nil || isWaiting.Err() == nil || deleted.Alarms != 1 || found || s.text("busy") != "" {
		t.Errorf("%+v, %v; the alarm is left: %v, %v; the state: %q", deleted, err, found, errFind, s.text("busy"))
	}
}
