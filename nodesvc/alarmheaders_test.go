package nodesvc_test

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

// TestAlarmHeaders: a client's alarm has the headers that gateway and proxy have set, and the client can neither replace nor read them.
func TestAlarmHeaders(t *testing.T) {
	seen := make(chan http.Header, 1)
	node := openOnlyNode(t, newManagedControl(1), "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header }))
	defer node.close(t)
	put := func(alarm, user string, status int) string {
		t.Helper()
		r, w := httptest.NewRequest("PUT", "/.stead/alarms/x", strings.NewReader(alarm)), httptest.NewRecorder()
		r.Header = http.Header{
			api.HeaderKey: {"acme"}, "X-User": {user}, "X-Forwarded-For": {"192.0.2.1"}, "Cookie": {"a=1", "b=2"},
			"Content-Type": {api.TypeJSON}, "User-Agent": {"curl"}, "Via": {"1.1 stead"},
		}
		if node.server.Handler.ServeHTTP(w, r); w.Code != status {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		return w.Body.String()
	}
	const headers = `"headers": {"X-User": "bob", "x_user": "bob", "X-Real-IP": "192.0.2.66", "Content-Type": "text/plain", "X-Own": "1"}`
	put(`{"path": "/"}`, "\xff", http.StatusBadRequest)
	put(`{"path": "/"}`, strings.Repeat("x", api.AlarmHeadMax), http.StatusRequestEntityTooLarge)
	shown := put(`{"path": "/", "in": 3600, `+headers+`}`, "secret", http.StatusCreated)
	for _, path := range []string{"/.stead/alarms/x", "/.stead/alarms"} {
		_, body := node.request(t, "GET", path, "acme", "")
		shown += body
	}
	if strings.Contains(shown, "secret") || strings.Contains(shown, "Stead-") || strings.Count(shown, "X-Own") != 3 {
		t.Errorf("the client sees %s", shown)
	}

	put(`{"path": "/", `+headers+`}`, "ann", http.StatusOK)
	got := <-seen
	for _, name := range []string{api.HeaderKey, api.HeaderSlot, api.HeaderAlarm, api.HeaderAlarmAttempt} {
		got.Del(name)
	}
	want := http.Header{
		"X": {"acme"}, "X-User": {"ann"}, "X-Forwarded-For": {"192.0.2.1"}, "Cookie": {"a=1; b=2"}, "Content-Type": {"text/plain"}, "X-Own": {"1"},
		"X-Forwarded-Host": {"localhost"}, "X-Forwarded-Proto": {"https"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the service got %v, want %v", got, want)
	}

	own := api.Alarm{Name: "own", Path: "/", Headers: map[string]string{"X-Forwarded-Proto": "http"}}
	if err := node.Schedule(t.Context(), []byte("acme"), own); err != nil {
		t.Fatal(err)
	}
	if got := <-seen; got.Get("X-Forwarded-Proto") != "http" {
		t.Errorf("the service's own alarm has %v", got)
	}
}
