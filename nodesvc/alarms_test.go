package nodesvc_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc"
	"github.com/stead-io/stead/tests/wait"
)

// alarmLog is a handler that records the alarms that it gets, and fails the first attempts.
type alarmLog struct {
	fail int // attempts of each alarm

	mu  sync.Mutex
	got []string
	at  map[string]time.Time
}

func (l *alarmLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	attempt := r.Header.Get(api.HeaderAlarmAttempt)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.got = append(l.got, fmt.Sprintf("%s %s %s of %s: %s %s", r.Header.Get(api.HeaderAlarm), r.Method, r.RequestURI, nodesvc.KeyOf(r.Context()), attempt, body))
	if l.at == nil {
		l.at = make(map[string]time.Time)
	}
	l.at[r.Header.Get(api.HeaderAlarm)] = time.Now()
	if attempt <= fmt.Sprint(l.fail) {
		http.Error(w, "not now", http.StatusInternalServerError)
	}
}

func (l *alarmLog) await(t *testing.T, n int) (got []string) {
	t.Helper()
	wait.NoError(t, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if got = l.got; len(got) < n {
			return fmt.Errorf("the service got %q, want %d requests", got, n)
		}
		return nil
	})
	return got
}

// request sends a request for a key to a node, and returns the status and the body.
func (n *testNode) request(t *testing.T, method, path, key, body string) (int, string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	if key != "" {
		r.Header.Set(api.HeaderKey, key)
	} else {
		r.Header.Set(api.HeaderActor, "test")
	}
	w := httptest.NewRecorder()
	n.server.Handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		control, log := newManagedControl(1), &alarmLog{fail: 1}
		node := openOnlyNode(t, control, t.TempDir(), log)
		defer node.close(t)
		due := time.Now().Add(300 * time.Millisecond)
		status, body := node.request(t, "PUT", "/.stead/alarms/expire", "acme", `{"in": 0.3, "path": "/carts/7?why=late", "body": "now"}`)
		if status != http.StatusCreated || !strings.Contains(body, `"attempts":20`) {
			t.Fatal(status, body)
		}
		for _, key := range []string{"", strings.Repeat("k", api.KeyLengthMax+1)} {
			if err := node.Schedule(t.Context(), []byte(key), api.Alarm{Name: "x", Path: "/"}); api.CodeOf(err) != api.CodeBadKey {
				t.Errorf("key of %d bytes: %v", len(key), err)
			}
		}
		if err := node.Schedule(t.Context(), []byte("acme"), api.Alarm{Name: "mail", Path: "/mail", Method: "PUT"}); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"mail PUT /mail of acme: 1 ", "expire POST /carts/7?why=late of acme: 1 now",
			"mail PUT /mail of acme: 2 ", "expire POST /carts/7?why=late of acme: 2 now",
		}
		for i, got := range log.await(t, 4) {
			if got != want[i] {
				t.Errorf("request %d is %q, want %q", i, got, want[i])
			}
		}
		if log.at["expire"].Before(due) {
			t.Error("an alarm came before its time")
		}
		wait.NoError(t, func() error {
			if status, body := node.request(t, "GET", "/.stead/alarms", "acme", ""); status != http.StatusOK || body != `{"alarms":[]}`+"\n" {
				return fmt.Errorf("alarms that were sent are still there: %d %s", status, body)
			}
			return nil
		})
	})
}

// TestHandleAlarms checks which handler gets an alarm: that of HandleAlarms, whenever that is called, or else that of the first Guard. An
// alarm waits until the node has a handler.
func TestHandleAlarms(t *testing.T) {
	f := func(want int, calls ...string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			node := openUnguarded(t, "n1", "127.0.0.1:1", newManagedControl(1), "")
			defer func() { _ = node.Close(t.Context()) }()
			awaitServing(t, node)
			if err := node.Schedule(t.Context(), []byte("acme"), api.Alarm{Name: "x", Path: "/x"}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			logs := make([]alarmLog, len(calls))
			for i, call := range calls {
				if call == "Guard" {
					node.Guard(&logs[i])
				} else {
					node.HandleAlarms(&logs[i])
				}
			}
			if got := logs[want].await(t, 1); !slices.Equal(got, []string{"x POST /x of acme: 1 "}) {
				t.Errorf("after %v, the handler got %q", calls, got)
			}
		})
	}
	f(0, "Guard", "Guard")
	f(0, "HandleAlarms")
	f(0, "HandleAlarms", "Guard")
	f(1, "Guard", "HandleAlarms", "Guard")
}

func TestInvalidAlarms(t *testing.T) {
	node := openOnlyNode(t, newManagedControl(1), "")
	defer node.close(t)
	f := func(path, body string, status int, detail string) {
		t.Helper()
		got, response := node.request(t, "PUT", path, "acme", body)
		var problem api.Problem
		_ = json.Unmarshal([]byte(response), &problem)
		if got != status || !strings.Contains(problem.Detail, detail) {
			t.Errorf("%s %s: %d %s", path, api.Truncate(body), got, response)
		}
	}
	const at = "/.stead/alarms/x"
	f(at, `{"path": "/", "in": 3600}`, 201, "")
	f(at, `{"path": "/", "at": "2001-01-01T00:00:00Z"}`, 200, "")
	f(at, `{"in": 5}`, 400, "path must begin with a slash")
	f(at, `{"in": -5, "path": "/"}`, 400, "in must be")
	f(at, `{"in": 1e12, "path": "/"}`, 400, "in must be")
	f(at, `{"in": 5, "at": "2040-01-01T00:00:00Z", "path": "/"}`, 400, "either at or in")
	f(at, `{"at": "tomorrow", "path": "/"}`, 400, `"tomorrow" is not a time such as 2030`)
	f(at, `{"path": "/"} {"path": "/"}`, 400, "more data")
	f(at, `{"path": "/", "in": 5, "in": 6}`, 400, "more than once")
	f(at, "{\"path\": \"/\", \"body\": \"\xff\"}", 400, "not UTF-8")
	f(at, `[]`, 400, "a JSON array")
	f(at, `{"after": 5, "path": "/"}`, 400, "no such field")
	for _, name := range []string{"Stead-Key", "stead_key", "STEAD.Alarm", "Content_Length", "Proxy-Authorization", "X_Forwarded_For"} {
		f(at, `{"path": "/", "headers": {"`+name+`": "x"}}`, 400, "cannot set the header")
	}
	f(at, `{"path": "/", "headers": {"A B": "x"}}`, 400, "not a header")
	f(at, `{"path": "/%zz"}`, 400, "path must begin with a slash")
	f(at, `{"path": "/.stead/slots/7", "method": "DELETE"}`, 400, "cannot have a path below /.stead/")
	f(at, `{"path": "//%2Estead/apply"}`, 400, "cannot have a path below /.stead/")
	f("/.stead/alarms/%2e", `{"path": "/"}`, 400, "is not . or ..")
	f(at, `{"path": "/", "headers": {"X": "other"}}`, 400, "has the key")
	f(at, `{"path": "/", "body": "`+strings.Repeat("x", api.AlarmBodyMax+1)+`"}`, 413, "at most 65536 bytes")
	f(at, `{"path": "/", "body": "`+strings.Repeat("x", 600<<10)+`"}`, 413, "at most 65536 bytes")
	f("/.stead/alarms/"+strings.Repeat("x", 201), `{"path": "/"}`, 400, "1 to 200 bytes")
	f("/.stead/alarms/%00", `{"path": "/"}`, 400, "printable")
	if status, body := node.request(t, "GET", "/.stead/alarms/none", "acme", ""); status != 404 {
		t.Error(status, body)
	}
	if status, body := node.request(t, "POST", at, "acme", ""); status != 405 {
		t.Error(status, body)
	}
}

// TestAlarmsMove checks that alarms are sent by the node that takes over, and once if the first one leaves.
func TestAlarmsMove(t *testing.T) {
	t.Parallel()
	control, log := newManagedControl(2), &alarmLog{}
	one, two := openTestNode(t, "n1", control, t.TempDir(), log), openTestNode(t, "n2", control, t.TempDir(), log)
	defer two.close(t)
	awaitServing(t, one)
	const keys = 50
	for i := range keys {
		alarm := api.Alarm{Name: "a", Path: "/", In: 0.01 * float64(i)}
		if err := one.Schedule(t.Context(), []byte(fmt.Sprint("k", i)), alarm); err != nil {
			t.Fatal(err)
		}
	}
	one.close(t)
	if got := log.await(t, keys); len(got) != keys {
		t.Errorf("%d requests for %d alarms", len(got), keys)
	}
}

// TestRetryableProblemsOfOthers: a service passes on the problem of a call that it has made. It has got the alarm, so the attempt counts.
func TestRetryableProblemsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := openOnlyNode(t, newManagedControl(1), "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if problem := api.NewProblem(api.Code(r.Header.Get(api.HeaderAlarm)), "of another key"); problem.Code == api.CodeOwnerDown {
				nodesvc.WriteError(w, r, problem)
			} else {
				problem.WriteTo(w)
			}
		}))
		defer node.close(t)
		for _, code := range []api.Code{api.CodeOwnerDown, api.CodeSlotMoving, api.CodeNotOwner, api.CodeServiceUnhealthy, api.CodeWriteUndone} {
			key, name := []byte("acme"), string(code)
			if err := node.Schedule(t.Context(), key, api.Alarm{Name: name, Path: "/", Attempts: 1}); err != nil {
				t.Fatal(err)
			}
			wait.NoError(t, func() error {
				alarm, _, err := node.Scheduled(t.Context(), key, name)
				if alarm.Status != api.AlarmDead || !strings.HasSuffix(alarm.Error, "of another key") {
					return fmt.Errorf("%+v, %v", alarm, err)
				}
				return nil
			})
		}
	})
}

// TestAlarmSchedulesItsName: the handler of an alarm schedules the next one under the same name, and then fails. The alarm is sent again,
// unless a client has replaced it.
func TestAlarmSchedulesItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(schedule func(*testNode, *http.Request), want ...string) {
			t.Helper()
			var node atomic.Pointer[testNode]
			log := &alarmLog{fail: 1}
			node.Store(openOnlyNode(t, newManagedControl(1), "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/first" {
					schedule(node.Load(), r)
				}
				log.ServeHTTP(w, r)
			})))
			defer node.Load().close(t)
			if err := node.Load().Schedule(t.Context(), []byte("acme"), api.Alarm{Name: "tick", Path: "/first"}); err != nil {
				t.Fatal(err)
			}
			if got := log.await(t, len(want))[:len(want)]; !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		const first, again, next = "tick POST /first of acme: 1 ", "tick POST /first of acme: 2 ", "tick POST /next of acme: 1 "
		f(func(node *testNode, r *http.Request) {
			if err := node.Schedule(r.Context(), []byte("acme"), api.Alarm{Name: "tick", Path: "/next"}); err != nil {
				t.Error(err)
			}
		}, first, again, next)
		f(func(node *testNode, _ *http.Request) {
			r := httptest.NewRequest("PUT", "/alarms/tick", strings.NewReader(`{"path": "/next"}`))
			r.Header.Set(api.HeaderKey, "acme")
			node.AlarmsHandler().ServeHTTP(httptest.NewRecorder(), r)
		}, first, again, next)
		f(func(node *testNode, _ *http.Request) {
			node.request(t, "PUT", "/.stead/alarms/tick", "acme", `{"path": "/next"}`)
		}, first, next)
	})
}

func TestOperatorsChangeAlarms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &alarmLog{fail: 1}
		node := openOnlyNode(t, newManagedControl(1), "", log)
		defer node.close(t)
		do := func(action string, status int) {
			t.Helper()
			if got, body := node.request(t, "POST", "/.stead/alarms", "", action); got != status {
				t.Errorf("%s: %d %s", action, got, body)
			}
		}
		list := func(query string) (names []string) {
			t.Helper()
			status, body := node.request(t, "GET", "/.stead/alarms"+query, "", "")
			var list api.Alarms
			if err := json.Unmarshal([]byte(body), &list); err != nil || status != 200 {
				t.Fatal(status, body)
			}
			for _, alarm := range list.Alarms {
				names = append(names, fmt.Sprintf("%s %s %s", alarm.Key, alarm.Name, alarm.Status))
			}
			return names
		}
		do(`{"do": "pause", "key": "acme"}`, 204)
		if err := node.Schedule(t.Context(), []byte("acme"), api.Alarm{Name: "x", Path: "/", Attempts: 1}); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(list("")); got != "[acme x paused]" {
			t.Error("paused:", got)
		}
		do(`{"do": "pause", "key": "empty"}`, 204)
		if got := list("?status=paused"); !slices.Contains(got, "acme x paused") || !slices.Contains(got, "empty  paused") || len(got) != 2 {
			t.Errorf("paused keys: %q", got)
		}
		do(`{"do": "resume", "key": "empty"}`, 204)
		do(`{"do": "resume", "key": "acme"}`, 204)
		log.await(t, 1)
		wait.For(t, "the alarm to be dead", func() bool { return fmt.Sprint(list("?status=dead")) == "[acme x dead]" })
		log.mu.Lock()
		log.fail = 0
		log.mu.Unlock()
		do(`{"do": "pause"}`, 200)
		do(`{"do": "replay", "key": "acme", "name": "x"}`, 204)
		do(`{"do": "replay", "key": "acme", "name": "y"}`, 404)
		if got := fmt.Sprint(list(""), list("?status=paused")); got != "[acme x paused] [acme x paused]" {
			t.Error("all are paused:", got)
		}
		do(`{"do": "resume"}`, 200)
		log.await(t, 2)
		do(`{"do": "burn", "key": "acme"}`, 400)
	})
}
