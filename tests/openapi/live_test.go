package openapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/dataplane"
	"github.com/stead-io/stead/tests/wait"
)

// member is a running member, the only one of its cluster.
type member struct {
	t    *testing.T
	base string
	http *http.Client
	// servers has the test's own server for each address of the examples, since a member may connect to it.
	servers map[string]*httptest.Server
}

func start(t *testing.T) member { return startWith(t, api.StateNone, 1) }

// startWith starts a member of a cluster with the given state setting.
func startWith(t *testing.T, state api.State, replicas int) member {
	t.Helper()
	config := controlplane.NewConfig()
	config.Settings.State, config.Settings.Replicas = state, replicas
	config.Listen, config.RaftListen, config.DataDir = "127.0.0.1:0", "127.0.0.1:0", t.TempDir()
	config.Settings.SlotBits = api.SlotBitsMin
	config.PlanDelay = time.Millisecond
	config.Logger = slog.New(slog.DiscardHandler)
	opened, err := controlplane.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	m := member{t, "http://" + opened.APIAddr(), &http.Client{Timeout: wait.Limit, Transport: &http.Transport{}}, map[string]*httptest.Server{}}
	t.Cleanup(func() {
		m.http.CloseIdleConnections()
		ctx, cancel := context.WithTimeout(context.Background(), wait.Limit)
		defer cancel()
		if err := opened.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	m.await("/readyz", func(status int, _ []byte) bool { return status == http.StatusOK })
	return m
}

// startProxied starts a member and a proxy.
func startProxied(t *testing.T) member {
	m, config := start(t), dataplane.NewConfig()
	config.Listen, config.AdminListen, config.Control = "127.0.0.1:0", "127.0.0.1:0", []string{m.base}
	proxy, err := dataplane.Open(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = proxy.Close(context.Background()) })
	m.await("/v1/roster", func(_ int, body []byte) bool { return strings.Contains(string(body), proxy.Addr()) })
	return m
}

// startManaged starts a member of a cluster with two replicas of each slot, on n1, n2 and n3. It returns n1's session.
// The other nodes have left, so no node serves the slots that only they had.
func startManaged(t *testing.T) (m member, session api.SessionID) {
	m = startWith(t, api.StateManaged, 2)
	var leave []apiRequest
	for i := 3; i > 0; i-- {
		var registered api.RegisterResponse
		_, body := m.send("POST", apiRequest{path: "/v1/nodes", body: fmt.Sprintf(
			`{"id":"n%d","address":"127.0.0.1:%d","state":"managed","store_id":"%032x","ttl":"10m"}`, i, 1000+i, i)})
		if err := json.Unmarshal(body, &registered); err != nil {
			t.Fatalf("%v: %s", err, body)
		}
		session = registered.Session
		leave = append(leave, apiRequest{path: fmt.Sprintf("/v1/nodes/n%d/beat", i), body: fmt.Sprintf(`{"session":%q,"leaving":true}`, session)})
	}
	m.await("/v1/cluster", func(_ int, body []byte) bool {
		var cluster api.Cluster
		return json.Unmarshal(body, &cluster) == nil && cluster.Unassigned == 0
	})
	// The join of a node that has left is not planned. Its eviction would then end at once, and leave nothing to cancel.
	m.await("/v1/ring/changes", func(_ int, body []byte) bool { return !strings.Contains(string(body), `"status":"pending"`) })
	for _, goodbye := range leave[:2] {
		m.send("POST", goodbye)
	}
	m.await("/v1/slots", func(_ int, body []byte) bool { return strandedIn(body) != "" })
	return m, session
}

// stranded returns a slot that no node serves, for a path.
func (m member) stranded() string {
	_, body := m.send("GET", apiRequest{path: "/v1/slots"})
	return strandedIn(body)
}

func strandedIn(feed []byte) string {
	var read api.SlotFeed
	if json.Unmarshal(feed, &read) != nil {
		return ""
	}
	listed := make(map[api.NodeID]api.SlotNode)
	for _, node := range read.Nodes {
		listed[node.ID] = node
	}
	for _, slot := range read.Slots {
		if slot.Health(func(r api.Replica) bool { return listed[r.Node].IsUp(r) }) == api.SlotStranded {
			return strconv.Itoa(int(slot.Slot))
		}
	}
	return ""
}

func (m member) newestChange() string {
	_, body := m.send("GET", apiRequest{path: "/v1/cluster"})
	var cluster api.Cluster
	if err := json.Unmarshal(body, &cluster); err != nil {
		m.t.Fatalf("%v: %s", err, body)
	}
	return strconv.FormatUint(uint64(cluster.Change), 10)
}

// position returns the current ring version and the current cursor of the slots.
func (m member) position() (version, cursor string) {
	_, body := m.send("GET", apiRequest{path: "/v1/slots"})
	var feed api.SlotFeed
	if err := json.Unmarshal(body, &feed); err != nil {
		m.t.Fatalf("%v: %s", err, body)
	}
	return feed.Version.String(), feed.Cursor.String()
}

// await sends a GET request until the response is as wanted.
func (m member) await(path string, reached func(status int, body []byte) bool) {
	m.t.Helper()
	wait.For(m.t, path, func() bool {
		response, body := m.send("GET", apiRequest{path: path})
		return reached(response.StatusCode, body)
	})
}

func (m member) send(method string, asked apiRequest) (*http.Response, []byte) {
	m.t.Helper()
	if path, copied := strings.CutPrefix(asked.body, "@"); copied {
		_, body := m.send(http.MethodGet, apiRequest{path: path})
		asked.body = string(body)
	}
	if strings.HasPrefix(asked.body, "{") {
		asked.body = exampleAddress.ReplaceAllStringFunc(asked.body, m.serverFor)
	}
	request, err := http.NewRequest(method, m.base+asked.path, strings.NewReader(asked.body))
	if err != nil {
		m.t.Fatal(err)
	}
	for _, header := range asked.headers {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	response, err := m.http.Do(request)
	if err != nil {
		m.t.Fatalf("%v, with the body %.400s", err, asked.body)
	}
	defer response.Body.Close()
	body, err := readResponse(response)
	if err != nil {
		m.t.Fatal(err)
	}
	return response, body
}

// exampleAddress matches the addresses of the examples. The ports that the kernel chooses have five digits.
var exampleAddress = regexp.MustCompile(`127\.0\.0\.1:[0-9]{1,4}\b`)

func (m member) serverFor(address string) string {
	if m.servers[address] == nil {
		m.servers[address] = httptest.NewServer(http.NotFoundHandler())
		m.t.Cleanup(m.servers[address].Close)
	}
	return m.servers[address].Listener.Addr().String()
}

// readResponse reads a whole body, or the first line of one without end.
func readResponse(response *http.Response) ([]byte, error) {
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		return bufio.NewReader(response.Body).ReadBytes('\n')
	}
	return io.ReadAll(response.Body)
}

// TestMembersKeepToTheDocument sends the requests of every operation to a running member, and checks them and their responses
// against the document.
func TestMembersKeepToTheDocument(t *testing.T) {
	doc, stages := contractOf(t, generate(t)), map[stageKind]stage{}
	for _, o := range operations {
		if _, isStarted := stages[o.stageKind()]; !isStarted {
			stages[o.stageKind()] = startStage(t, o.stageKind())
		}
		s, good := stages[o.stageKind()], 0
		for _, request := range o.requests {
			sent := s.perform(o, request)
			if sent.status() != request.status {
				t.Errorf("%s: want status %d", sent, request.status)
				continue
			}
			if err := sent.check(doc); err != nil {
				t.Errorf("%s: %v", sent, err)
			}
			if sent.isAccepted() {
				good++
			}
		}
		if good == 0 {
			t.Errorf("%s has no request that succeeds", o.endpoint)
		}
		settle(s.member, o)
	}
}

// settle waits for the effects of a registration, and of the start of a job.
func settle(m member, o operation) {
	if o.id == "resumeJob" {
		awaitJobFailure(m)
	}
	if o.id == "listProxies" {
		m.await("/v1/proxies", func(_ int, body []byte) bool { return !bytes.Contains(body, []byte(`"status":"up"`)) })
	}
	if o.id != "registerNode" {
		return
	}
	m.await("/v1/nodes", func(_ int, body []byte) bool {
		var list api.NodeList
		if json.Unmarshal(body, &list) != nil {
			return false
		}
		held := 0
		for _, node := range list.Nodes {
			if node.Slots > 0 {
				held++
			}
		}
		return held == 2
	})
}

// TestOperatorsAreToldWhatIsWrong checks that unknown fields and fields with a wrong type are rejected by name, and
// that heartbeats ignore unknown fields.
func TestOperatorsAreToldWhatIsWrong(t *testing.T) {
	doc, m := generate(t), start(t)
	m.send("POST", apiRequest{path: "/v1/nodes", body: `{"id":"n1","address":"127.0.0.1:1001"}`})
	for _, o := range operations {
		method, path, _ := strings.Cut(o.endpoint, " ")
		described := doc.Paths[path][strings.ToLower(method)]
		if described.RequestBody == nil || o.data != "" {
			continue
		}
		path = strings.NewReplacer("changes/{id}", "changes/2", "{id}", "n1", "{slot}", "7").Replace(path)
		shape := described.RequestBody.Content[api.TypeJSON].Schema
		if shape.Ref != "" {
			shape = doc.Components.Schemas[strings.TrimPrefix(shape.Ref, "#/components/schemas/")]
		}
		wrong := map[string]string{"no_such_field": `{"no_such_field":1}`}
		for name, property := range shape.Properties {
			wrong[name] = fmt.Sprintf(`{%q:%s}`, name, notA(doc, property))
		}
		for field, body := range wrong {
			if o.open && field == "no_such_field" {
				continue
			}
			response, resp := m.send(method, apiRequest{path: path, body: body})
			var problem api.Problem
			_ = json.Unmarshal(resp, &problem)
			named := problem.Field == field || strings.HasPrefix(problem.Field, field+".")
			if response.StatusCode != http.StatusBadRequest || problem.Code != api.CodeInvalid || !named {
				t.Errorf("%s %s: %d %s, want 400 naming %s", o.endpoint, body, response.StatusCode, resp, field)
			}
		}
	}
	for _, path := range []string{"/v1/nodes/n1/beat", "/v1/proxies/p1/beat"} {
		body := `{"address":"127.0.0.1:1","no_such_field":1}`
		if response, resp := m.send("POST", apiRequest{path: path, body: body}); response.StatusCode != http.StatusOK {
			t.Errorf("POST %s %s: %d %s", path, body, response.StatusCode, resp)
		}
	}
}

// notA returns a JSON value of another type than the schema's.
func notA(doc *document, s *schema) string {
	if s.Ref != "" {
		s = doc.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	if s.Type == "string" {
		return "7"
	}
	return `"x"`
}

// decodeJSON does not convert numbers.
func decodeJSON(t *testing.T, raw []byte) (value any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	if err := decoder.Decode(&value); err != nil {
		t.Fatal(err)
	}
	return value
}
