// Command libraries is the service of TestLibraries in Go. It uses only calls that the last release has too.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/nodesvc"
)

var errRefused = errors.New("refused")

type message struct {
	From string `json:"from"`
	Text string `json:"text"`
}

type state struct {
	Count int       `json:"count"`
	Items []message `json:"items"`
}

// change is a record. It replaces a key's state, or adds 1 to its count.
type change struct {
	Key   string `json:"key"`
	State *state `json:"state,omitempty"`
}

type service struct {
	node *nodesvc.Node // nil: without Stead
	web  *http.Client

	mu     sync.Mutex
	states map[api.Slot]map[string]state
	timers map[string]*time.Timer
}

func main() {
	s := &service{web: &http.Client{}, states: map[api.Slot]map[string]state{}, timers: map[string]*time.Timer{}}
	listener, err := net.Listen("tcp", os.Getenv("ADDRESS"))
	check(err)
	if members := os.Getenv("MEMBERS"); members != "" {
		s.web.Transport, err = client.NewTransport(client.TransportConfig{Config: client.Config{Members: []string{members}}})
		check(err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/keys/{key}/{action}", s.serveKey)
	mux.HandleFunc("POST /call", s.call)
	if len(os.Args) == 1 {
		check(http.Serve(listener, mux))
	}
	config := nodesvc.NewConfig()
	config.ID, config.Control, config.DataDir = api.NodeID(os.Args[1]), os.Args[2:3], os.Args[3]
	config.Advertise, config.Service = listener.Addr().String(), s
	s.node, err = nodesvc.Open(config)
	check(err)
	check(nodesvc.NewServer(s.node.Guard(mux), slog.Default()).Serve(listener))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func (s *service) serveKey(w http.ResponseWriter, r *http.Request) {
	slot, _ := nodesvc.SlotOf(r.Context())
	switch err := s.act(r, slot, r.PathValue("key")); {
	case errors.Is(err, errRefused):
		w.WriteHeader(http.StatusConflict)
	case err != nil:
		nodesvc.WriteError(w, r, err)
	case r.PathValue("action") != "alarm":
		now := s.get(slot, r.PathValue("key"))
		fmt.Fprint(w, now.Count, len(now.Items))
	}
}

func (s *service) act(r *http.Request, slot api.Slot, key string) error {
	switch r.PathValue("action") {
	case "fill":
		count, _ := strconv.Atoi(r.FormValue("items"))
		items := make([]message, count)
		for i := range items {
			items[i] = message{"ann", fmt.Sprint("hello, this is message ", i)}
		}
		return s.update(r, slot, func() (change, error) { return change{key, &state{Items: items}}, nil })
	case "write":
		return s.update(r, slot, func() (change, error) {
			next := s.get(slot, key)
			next.Count++
			return change{key, &next}, nil
		})
	case "record":
		return s.update(r, slot, func() (change, error) { return change{Key: key}, nil })
	case "refusal":
		return s.update(r, slot, func() (change, error) { return change{}, errRefused })
	case "alarm":
		return s.schedule(r, key)
	}
	if s.node == nil {
		return nil
	}
	return s.node.Read(r.Context(), []byte(key), func() error { return nil })
}

func (s *service) update(r *http.Request, slot api.Slot, propose func() (change, error)) error {
	if s.node == nil {
		made, err := propose()
		if err == nil {
			s.apply(slot, made)
		}
		return err
	}
	_, err := s.node.Update(r.Context(), nodesvc.KeyOf(r.Context()), func() ([]byte, error) {
		made, err := propose()
		if err != nil {
			return nil, err
		}
		return json.Marshal(made)
	})
	return err
}

func (s *service) schedule(r *http.Request, key string) error {
	if s.node != nil {
		return s.node.Schedule(r.Context(), []byte(key), api.Alarm{Name: "expire", Path: "/keys/" + key + "/write", In: 900})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.timers[key]; earlier != nil {
		earlier.Stop()
	}
	s.timers[key] = time.AfterFunc(900*time.Second, func() { s.apply(0, change{Key: key}) })
	return nil
}

// call gets a URL several times, and responds with the last body.
func (s *service) call(w http.ResponseWriter, r *http.Request) {
	times, _ := strconv.Atoi(r.FormValue("times"))
	var body []byte
	for range times {
		response, err := s.web.Get(r.FormValue("url"))
		check(err)
		body, err = io.ReadAll(response.Body)
		check(errors.Join(err, response.Body.Close()))
	}
	_, _ = w.Write(body)
}

func (s *service) get(slot api.Slot, key string) state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.states[slot][key]
}

func (s *service) apply(slot api.Slot, c change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.states[slot] == nil {
		s.states[slot] = map[string]state{}
	}
	next := s.states[slot][c.Key]
	next.Count++
	if c.State != nil {
		next = *c.State
	}
	s.states[slot][c.Key] = next
}

func (s *service) Apply(slot api.Slot, record []byte) (any, error) {
	var c change
	err := json.Unmarshal(record, &c)
	if err == nil {
		s.apply(slot, c)
	}
	return nil, err
}

func (s *service) Snapshot(slot api.Slot, w io.Writer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return json.NewEncoder(w).Encode(s.states[slot])
}

func (s *service) Restore(slot api.Slot, r io.Reader) error {
	var states map[string]state
	err := json.NewDecoder(r).Decode(&states)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.states[slot] = states
	return err
}

func (s *service) Drop(slot api.Slot) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.states, slot)
	return nil
}
