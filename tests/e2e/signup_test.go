//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/internal/keychange"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// signUpCluster takes the key from the host, as a host's cluster does.
type signUpCluster struct{ *releaseCluster }

func startSignUps(t *testing.T, options cluster.Options, nodes int) signUpCluster {
	options.Members, options.Proxies, options.State, options.Replicas = max(options.Members, 1), 1, api.StateManaged, min(nodes, 2)
	options.ControlArgs = append([]string{"--keys", "host:{key}.localhost", "--slots", "256"}, planAtOnce...)
	c := &releaseCluster{Cluster: cluster.Start(t, options), t: t, options: options}
	for range nodes {
		c.addSidecar()
	}
	c.Settle()
	return signUpCluster{c}
}

// tenantRequest returns the request for a tenant that has something of each kind.
func tenantRequest(name string) api.KeyCreation {
	return api.KeyCreation{
		Key: name, Program: "notes", Env: []string{"PLAN=plan-of-" + name}, Limits: api.Limits{Rate: "77/s"}, Hosts: []string{name + ".test"},
	}
}

// signUp sends a request to a member once, as a form would.
func (c signUpCluster) signUp(ctx context.Context, member int, asked api.KeyCreation, idempotencyKey string) (resp, error) {
	body, _ := json.Marshal(asked)
	return try(ctx, http.MethodPost, "http://"+c.APIs[member]+"/v1/keys/create", body,
		"Content-Type", api.TypeJSON, api.HeaderIdempotencyKey, idempotencyKey)
}

// wantSignUp expects a status, and texts in the response.
func (c signUpCluster) wantSignUp(asked api.KeyCreation, idempotencyKey string, status int, texts ...string) resp {
	c.t.Helper()
	got, err := c.signUp(c.t.Context(), 0, asked, idempotencyKey)
	isMissing := func(text string) bool { return !strings.Contains(string(got.body), text) }
	if err != nil || got.status != status || slices.ContainsFunc(texts, isMissing) {
		c.t.Fatalf("%+v: %d %s, %v; want %d and %q", asked, got.status, got.body, err, status, texts)
	}
	return got
}

// page returns the status and the body of a host's first page.
func (c signUpCluster) page(host string) string {
	request, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.url(""), nil)
	request.Host = host
	response, err := http1.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(body))
}

// checkServes returns an error unless a tenant of tenantRequest runs its program, with its variable, at its listed host.
func (c signUpCluster) checkServes(name string) error {
	if got := c.page(name + ".test"); !strings.HasPrefix(got, "200 1|1||plan-of-"+name+"|") {
		return fmt.Errorf("the page of %s: %s", name, got)
	}
	return nil
}

// checkWhole returns the keys that exist. It returns an error unless exactly those have the host and the limit of tenantRequest.
func (c signUpCluster) checkWhole() (keys []string, err error) {
	var hosted, limited []string
	page, err := c.Client.Keys(c.t.Context(), client.KeyQuery{Order: api.KeysByKey, Limit: api.KeyPageMax})
	if err != nil || len(page.Missing) > 0 {
		return nil, fmt.Errorf("the list of keys lacks %+v: %w", page.Missing, err)
	}
	for _, summary := range page.Keys {
		keys = append(keys, summary.Key)
	}
	hosts, err := c.Client.Domains(c.t.Context(), "")
	if err != nil {
		return nil, err
	}
	for _, listed := range hosts.Domains {
		hosted = append(hosted, strings.TrimSuffix(listed.Host, ".test"))
		if listed.Host != listed.Key+".test" {
			return nil, fmt.Errorf("%s belongs to %s", listed.Host, listed.Key)
		}
	}
	limits, err := c.Client.Limits(c.t.Context(), nil)
	for _, listed := range limits.Keys {
		limited = append(limited, listed.Key)
		if listed.Own != tenantRequest(listed.Key).Limits {
			return nil, fmt.Errorf("%s has the limits %s", listed.Key, listed.Own)
		}
	}
	slices.Sort(hosted)
	if err == nil && !(slices.Equal(keys, hosted) && slices.Equal(keys, limited)) {
		err = fmt.Errorf("keys: %v\nwith hosts: %v\nwith limits: %v", keys, hosted, limited)
	}
	return keys, err
}

func (c signUpCluster) wantTenants(names ...string) {
	c.t.Helper()
	if keys, err := c.checkWhole(); err != nil || !slices.Equal(keys, names) {
		c.t.Fatalf("the tenants are %v, want %v: %v", keys, names, err)
	}
}

func TestSignUp(t *testing.T) {
	t.Parallel()
	template := t.TempDir()
	c := startSignUps(t, cluster.Options{NodeArgs: []string{"--template", template}}, 1)
	c.run(firstRelease)
	first := c.wantSignUp(tenantRequest("acme"), "form-1", 200, `"acme.localhost"`, `"acme.test"`)
	var created api.KeyCreated
	_ = json.Unmarshal(first.body, &created)
	if err := c.checkServes("acme"); err != nil && created.Note == "" { // a note says that the proxy was slow
		t.Fatal(err)
	}
	wait.NoError(t, func() error { return c.checkServes("acme") })
	pid := c.awaitProcess("acme", isAwake).Process.PID

	again := c.wantSignUp(tenantRequest("acme"), "form-1", 200, string(created.Life), fmt.Sprintf(`"change":%d`, created.Change))
	if again.header.Get(api.HeaderReplayed) != "true" || first.header.Get(api.HeaderReplayed) != "" {
		t.Errorf("the headers: %v, and then %v", first.header, again.header)
	}
	c.refusesSignUps()
	c.wantTenants("acme")
	if now := c.awaitProcess("acme", isAwake).Process.PID; now != pid {
		t.Errorf("a request for a taken name has restarted its program: %d, before %d", now, pid)
	}

	// The node fails only after the hosts and limits are set.
	if err := os.WriteFile(filepath.Join(template, "config"), []byte("data = "+template+"/db"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := c.signUp(t.Context(), 0, tenantRequest("bob"), "form-2"); err != nil || got.status == 200 {
		t.Fatalf("a template that names its path: %d %s, %v", got.status, got.body, err)
	}
	c.wantTenants("acme")
	if err := os.Remove(filepath.Join(template, "config")); err != nil {
		t.Fatal(err)
	}
	c.wantSignUp(tenantRequest("bob"), "form-2", 200)
	c.wantTenants("acme", "bob")

	c.run("keys suspend bob")
	c.run("keys delete bob --yes")
	c.wantSignUp(tenantRequest("bob"), "form-2", 200) // a late repetition creates nothing
	c.wantTenants("acme")
	c.wantSignUp(tenantRequest("bob"), "form-3", 200)
	wait.NoError(t, func() error { return c.checkServes("bob") })
	c.run("ring history", "keys create bob", "created", "failed: the node has not created the key")
	c.wantNoVariableAtMembers()
}

func (c signUpCluster) refusesSignUps() {
	f := func(asked api.KeyCreation, status int, texts ...string) {
		c.t.Helper()
		c.wantSignUp(asked, "refused", status, texts...)
	}
	c.wantSignUp(tenantRequest("other"), "form-1", 422, "idempotency_key_reused")
	f(tenantRequest("acme"), 409, "key_exists")
	f(api.KeyCreation{Key: "acme", Limits: api.Limits{Rate: "1/h"}, Hosts: []string{"thief.test"}}, 409, "key_exists")
	f(api.KeyCreation{Key: "Acme"}, 400, "no key rule", "lower case")
	f(api.KeyCreation{Key: "%3Cb%3E"}, 400, "no key rule", "letters")
	f(api.KeyCreation{Key: strings.Repeat("a", 64)}, 400, "no key rule", "63")
	f(api.KeyCreation{Key: "new", Hosts: []string{"new.test", "acme.test"}}, 409, "host_taken")
	f(api.KeyCreation{Key: "new", Hosts: []string{"acme.localhost"}}, 409, "host_taken")
	f(api.KeyCreation{Key: "new", Hosts: []string{"no host"}}, 400, "hosts")
	f(api.KeyCreation{Key: "new", Hosts: []string{"new.test"}, Program: "typo"}, 400, "typo")
	f(api.KeyCreation{Key: "new", Limits: api.Limits{Rate: "often"}}, 400, "rate")
	c.run("keys suspend admin")
	f(api.KeyCreation{Key: "admin"}, 409, "key_exists", "suspended")
	c.run("domains add www.localhost --redirect acme.test --force")
	f(api.KeyCreation{Key: "www"}, 409, "key_exists", "www.localhost")
	c.run("domains remove www.localhost")
}

// wantNoVariableAtMembers searches a member's files, which have the history, and the logs of member and node.
func (c signUpCluster) wantNoVariableAtMembers() {
	stored := c.Members[0].Output() + c.sidecars[0].Output()
	err := filepath.WalkDir(c.MemberDir(0), func(path string, entry os.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			content, _ := os.ReadFile(path)
			stored += string(content)
		}
		return err
	})
	if err != nil || !strings.Contains(stored, `"acme.test"`) || strings.Contains(stored, "plan-of-") {
		c.t.Errorf("the member has the value of a variable, or its log was not searched: %v", err)
	}
}

// TestReservationEndsWithTheNextQuestion: a request of a dead leader arrives after its successor has taken the hosts away.
func TestReservationEndsWithTheNextQuestion(t *testing.T) {
	t.Parallel()
	c := startSignUps(t, cluster.Options{}, 1)
	args := c.sidecars[0].Args()
	f := func(method, path string, asked any, status int) []byte {
		t.Helper()
		body, _ := json.Marshal(asked)
		got := must(t, method, "http://"+args[slices.Index(args, "--listen")+1]+path, body, api.HeaderActor, "test")
		if got.status != status {
			t.Fatalf("%s %s: %d %s, want %d", path, body, got.status, got.body, status)
		}
		return got.body
	}
	reserve := func(settings *api.KeySettingsChange) (reserved keychange.Reserved) {
		_ = json.Unmarshal(f("POST", keychange.ReservePath, keychange.Reserve{Key: "acme", Settings: settings}, 200), &reserved)
		return reserved
	}
	create := func(life api.Life, status int) {
		t.Helper()
		f("POST", keychange.CreateReservedPath, keychange.CreateReserved{Key: "acme", Life: life}, status)
	}
	late := reserve(&api.KeySettingsChange{}).Life
	if found := reserve(nil); late == "" || found != (keychange.Reserved{}) {
		t.Fatalf("reserved %q, and then found %+v", late, found)
	}
	create(late, 409)
	next := reserve(&api.KeySettingsChange{}).Life
	create(late, 409)
	create(next, 204)
	create(next, 409)
	if found := reserve(nil); found != (keychange.Reserved{Exists: true, Life: next}) {
		t.Errorf("found %+v, want the life %s", found, next)
	}

	// The released route creates a key that no host reaches, and says so.
	if body := string(f("PUT", "/.stead/key?key=Acme", nil, 200)); !strings.Contains(body, `"warning":"no key rule`) {
		t.Errorf("the response: %s", body)
	}
	if body := string(f("PUT", "/.stead/key?key=bob", nil, 200)); strings.Contains(body, "warning") {
		t.Errorf("the response: %s", body)
	}
}

// TestAbandonedSignUps: clients leave once the leader has set their hosts and limits, and never ask again.
func TestAbandonedSignUps(t *testing.T) {
	t.Parallel()
	c := startSignUps(t, cluster.Options{}, 1)
	c.run(firstRelease)
	for i := range 6 {
		name := fmt.Sprint("t", i)
		ctx, leave := context.WithCancel(t.Context())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = c.signUp(ctx, 0, tenantRequest(name), name)
		}()
		c.awaitLimits(name)
		leave()
		<-ended
	}
	wait.For(t, "the leader to end each creation", func() bool {
		history, err := c.Client.Changes(t.Context(), 0, 1000)
		return err == nil && !slices.ContainsFunc(history.Changes, func(change api.Change) bool { return change.Finished == nil })
	})
	keys, err := c.checkWhole()
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("of 6 tenants, these exist: %v", keys)
	for _, name := range keys {
		wait.NoError(t, func() error { return c.checkServes(name) })
	}
}

// awaitLimits asks without a pause, because a creation takes only milliseconds.
func (c signUpCluster) awaitLimits(name string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), http1.Timeout)
	defer cancel()
	for {
		limits, err := c.Client.Limits(ctx, []byte(name))
		if err != nil {
			c.t.Fatalf("%s has got no limits: %v", name, err)
		}
		if limits.Keys[0].Own != (api.Limits{}) {
			return
		}
	}
}
