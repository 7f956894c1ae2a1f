package sidecar

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/localport"
	"github.com/stead-io/stead/tests/solo"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// reservations is a service that schedules alarms while it handles requests.
type reservations struct {
	sidecar string // base URL for its own requests
	health  atomic.Int32
	alarms  chan string
}

// alarmHeaders are what the service must get with each alarm, besides the method and the path.
var alarmHeaders = []string{api.HeaderKey, api.HeaderSlot, api.HeaderAlarm, api.HeaderAlarmAttempt}

func (s *reservations) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/expire" && r.Header.Get("X-Forwarded-Proto") != "https" || r.URL.Path == "/healthz" && r.Host != "localhost" {
		w.WriteHeader(http.StatusBadRequest) // as a framework does in production
		return
	}
	switch r.URL.Path {
	case "/healthz":
		w.WriteHeader(int(s.health.Load()))
	case "/reserve":
		body := strings.NewReader(`{"path": "/expire?seat=7", "method": "DELETE", "body": "late"}`)
		request, err := http.NewRequestWithContext(r.Context(), http.MethodPut, s.sidecar+"/alarms/seat%207", body)
		if err != nil {
			panic(err)
		}
		request.Header.Set(api.HeaderKey, r.Header.Get(api.HeaderKey))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer response.Body.Close()
		w.WriteHeader(response.StatusCode)
		_, _ = io.Copy(w, response.Body)
	case "/expire":
		body, _ := io.ReadAll(r.Body)
		got := []string{r.Method, r.RequestURI, string(body)}
		if s.health.Load() != http.StatusOK {
			got = append(got, "while it was unhealthy")
		}
		for _, name := range alarmHeaders {
			got = append(got, r.Header.Get(name))
		}
		s.alarms <- strings.Join(got, " ")
	default: // exports, imports and deletions of slots
		w.WriteHeader(http.StatusNoContent)
	}
}

// next returns the next alarm that the service gets.
func (s *reservations) next(t *testing.T) string {
	t.Helper()
	select {
	case got := <-s.alarms:
		return got
	case <-time.After(wait.Limit):
		t.Fatal("no alarm has arrived")
		return ""
	}
}

// TestAlarms: services with each kind of state schedule requests for a key. While they are unhealthy, no attempt is made.
func TestAlarms(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := func(kind string, state api.State, configure func(*Config)) {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			service := &reservations{alarms: make(chan string, 10)}
			service.health.Store(http.StatusOK)
			upstream := httptest.NewServer(service)
			defer upstream.Close()
			defer http.DefaultClient.CloseIdleConnections()
			control := solo.NewStateful(state)
			config := testConfig(control, strings.TrimPrefix(upstream.URL, "http://"))
			config.Node.DataDir, config.HealthFailures = t.TempDir(), failuresSoon
			configure(&config)
			sidecar := openSidecar(t, config)
			defer closeSidecar(t, sidecar)
			service.sidecar = strings.TrimPrefix(sidecar.environment()[0], localport.Variable+"=")
			awaitStatus(t, sidecar, http.StatusNoContent)

			want := fmt.Sprintf("DELETE /expire?seat=7 late acme %d seat%%207 1", control.View().Slot([]byte("acme")))
			if got := get(t, sidecar.Addr(), "/reserve"); got.status != http.StatusCreated || !strings.Contains(got.body, `"name":"seat 7"`) {
				t.Fatalf("%+v", got)
			}
			if got := service.next(t); got != want {
				t.Errorf("the service got %q, want %q", got, want)
			}

			service.health.Store(http.StatusInternalServerError)
			awaitStatus(t, sidecar, http.StatusServiceUnavailable)
			got, err := try("PUT", sidecar.Addr(), "/.stead/alarms/x", strings.NewReader(`{"path": "/expire"}`))
			if err != nil || got.status != http.StatusCreated {
				t.Fatalf("a client schedules an alarm: %+v, %v", got, err)
			}
			if got, err := try("DELETE", sidecar.Addr(), "/.stead/alarms/x", nil, api.HeaderVisitor+": 1"); err != nil || got.status != http.StatusForbidden {
				t.Errorf("a visitor gets %+v, %v", got, err)
			}
			if got := get(t, sidecar.Addr(), "/.stead/alarms/x"); got.status != http.StatusOK || !strings.Contains(got.body, `"status":"waiting"`) {
				t.Errorf("while the service is unhealthy: %+v", got)
			}
			service.health.Store(http.StatusOK)
			if got := service.next(t); !strings.HasPrefix(got, "POST /expire  acme ") || !strings.HasSuffix(got, " x 1") {
				t.Errorf("when the service is healthy again, it got %q", got)
			}
			if len(service.alarms) > 0 {
				t.Errorf("the service also got %q", <-service.alarms)
			}
		})
	}
	f("sqlite", api.StateManaged, func(c *Config) { c.SQLite, c.Caches = filepath.Join(t.TempDir(), "{key}.db"), new(false) })
	f("memory", api.StateManaged, func(c *Config) { c.MemoryState = true })
	f("hooks", api.StateHooks, func(c *Config) { c.Hooks = true })
}

// awaitStatus waits until requests get a status.
func awaitStatus(t *testing.T, sidecar *Sidecar, status int) {
	t.Helper()
	wait.For(t, fmt.Sprint("the status ", status), func() bool { return get(t, sidecar.Addr(), "/").status == status })
}

// TestLocalPort: only services that keep state in memory have a path for it.
func TestLocalPort(t *testing.T) {
	t.Parallel()
	sidecar := openWithDatabases(t, t.TempDir())
	address := sidecar.localBase()
	if got := get(t, address, "/state"); got.status != http.StatusNotFound || !strings.Contains(got.body, "there is only /alarms") {
		t.Errorf("%+v", got)
	}
	if got := get(t, address, "/alarms"); got.status != http.StatusOK || got.body != `{"alarms":[]}`+"\n" {
		t.Errorf("%+v", got)
	}
	if got := get(t, address, "/alarms", api.HeaderKey+": %"); got.status != http.StatusBadRequest {
		t.Errorf("%+v", got)
	}
	if got, err := try("POST", address, "/alarms/x", nil); err != nil || got.status != http.StatusMethodNotAllowed {
		t.Errorf("%+v, %v", got, err)
	}
}
