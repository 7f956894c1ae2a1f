//go:build e2e && linux

package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// keyedRequest is a request of the control API that is always sent with the same Idempotency-Key.
type keyedRequest struct{ route, body string }

func (k keyedRequest) send(ctx context.Context, c *cluster.Cluster) (resp, error) {
	return try(ctx, http.MethodPost, "http://"+c.APIs[0]+"/v1/"+k.route, []byte(k.body),
		"Content-Type", api.TypeJSON, api.HeaderIdempotencyKey, strings.ReplaceAll(k.route+k.body, " ", ""))
}

func (k keyedRequest) want(t *testing.T, c *cluster.Cluster, status int, text string) resp {
	t.Helper()
	got, err := k.send(t.Context(), c)
	if err != nil || got.status != status || !strings.Contains(string(got.body), text) {
		t.Fatalf("%v: %d %s, %v; want %d and %q", k, got.status, got.body, err, status, text)
	}
	return got
}

// abandon sends the request while the key's node is down, and gives up when the history has it.
func (k keyedRequest) abandon(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	newest := func() api.Change { return newestChange(t, c, api.ChangeKindData) }
	before := newest().ID
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = k.send(ctx, c)
	}()
	wait.For(t, "the request to begin", func() bool { return newest().ID != before })
	cancel()
	<-ended
	wait.For(t, "the request to fail", func() bool { return strings.HasPrefix(newest().Detail, "failed") })
}

// signUpAs creates a key with a word, a host and a limit.
func (c *releaseCluster) signUpAs(key, owner string) api.Life {
	c.t.Helper()
	created, err := c.Client.CreateKey(c.t.Context(), api.KeyCreation{Key: key, Hosts: []string{owner + ".test"}, Limits: api.Limits{Rate: "77/s"}})
	if err != nil {
		c.t.Fatal(err)
	}
	c.want(key+"/add/"+owner, "0||"+owner+"|")
	return created.Life
}

// wantUntouched expects a key to be as signUpAs has left it.
func (c *releaseCluster) wantUntouched(key, owner string) {
	c.t.Helper()
	c.want(key+"/", "0||"+owner+"||")
	c.run("keys show "+key, owner+".test", "77/s")
}

// TestRepetitionsSpareTheNextOwner repeats requests whose first attempts have ended in each way, after their names have changed owners.
func TestRepetitionsSpareTheNextOwner(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--ttl", "20s"}}, 1)
	want := func(k keyedRequest, status int, text string) resp {
		t.Helper()
		return k.want(t, c.Cluster, status, text)
	}
	for _, key := range []string{"acme", "retried", "erased"} {
		c.signUpAs(key, "ann-"+key)
	}
	erasure, retried := keyedRequest{"keys/erase", `{"key": "erased"}`}, keyedRequest{"keys/delete", `{"key": "retried"}`}
	tooEarly, resume := keyedRequest{"keys/delete", `{"key": "later"}`}, keyedRequest{"keys/resume", `{"key": "acme"}`}
	taken := keyedRequest{"domains/add", `{"key": "acme", "host": "ann-retried.test"}`}
	want(erasure, 200, "")
	want(tooEarly, 404, "key_unknown")
	want(resume, 404, "not_found")
	want(resume, 404, "not_found")
	want(taken, 409, "host_taken")

	failed := []keyedRequest{
		{"keys/delete", `{"key": "acme"}`},
		{"keys/copy", `{"from": "acme", "to": "copy"}`},
		{"keys/restart", `{"key": "acme"}`},
		{"keys/remove-files", `{"key": "acme", "paths": ["bob"]}`},
		{"keys/variables", `{"key": "acme", "env": ["PLAN=ann"]}`},
	}
	c.sidecars[0].Kill()
	for _, request := range append(failed, retried) {
		request.abandon(t, c.Cluster)
	}
	c.sidecars[0].Start()
	c.Settle()
	deleted := want(retried, 200, "deleted")
	c.atNode(http.MethodDelete, "/.stead/key?key=acme") // the history has no trace of this
	c.atNode(http.MethodPut, "/.stead/key?key=acme")
	for _, key := range []string{"retried", "erased", "later"} {
		c.signUpAs(key, "bob-"+key)
	}
	c.want("acme/add/bob", "0||bob||")

	for _, request := range append(failed, tooEarly, taken) {
		want(request, 409, "other_life")
	}
	want(retried, 200, string(deleted.body))
	want(erasure, 200, "")
	c.run("keys suspend acme")
	want(resume, 409, "other_life")
	c.run("keys resume acme")
	c.want("acme/", "0||bob||")
	c.refuses("keys show copy")
	for _, key := range []string{"retried", "erased", "later"} {
		c.wantUntouched(key, "bob-"+key)
	}
}

// TestRepetitionsSpareKeysWithoutIDs: in the key-value store, only the history shows that a name has another key.
func TestRepetitionsSpareKeysWithoutIDs(t *testing.T) {
	t.Parallel()
	c := restoringCluster{startArchiveCluster(t, newTestArchive(t), 1), t}
	tooEarly, failed := keyedRequest{"keys/delete", `{"key": "later"}`}, keyedRequest{"keys/delete", `{"key": "acme"}`}
	tooEarly.want(t, c.Cluster, 404, "key_unknown")
	c.write("acme", "ann")
	c.Nodes[0].Kill()
	failed.abandon(t, c.Cluster)
	c.Nodes[0].Start()
	c.Settle()
	stead(t, c.Cluster, "keys", "delete", "acme", "--yes")
	for key, request := range map[string]keyedRequest{"acme": failed, "later": tooEarly} {
		c.write(key, "bob")
		request.want(t, c.Cluster, 409, "other_life")
		c.want(key, "bob")
	}
}

// TestNamedLives sends each request that can name a life to the name's next owner, and then to the life itself.
func TestNamedLives(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{NodeArgs: []string{"--ttl", "20s"}}, 1)
	commands := []string{"keys suspend acme", "keys resume acme", "keys limit acme --rate 5/s", "keys delete acme --yes --erase", "keys delete acme --yes"}
	ann := " --life " + string(c.signUpAs("acme", "ann"))
	c.run("keys delete acme --yes" + ann)
	c.run("keys limit acme --rate 1/s") // for the next owner
	for _, command := range commands {
		c.refuses(command+ann, "key_unknown")
	}
	c.run("keys limit acme", "1/s")
	c.run("keys limit acme --clear")

	bob := " --life " + string(c.signUpAs("acme", "bob"))
	c.want("acme/say/bob-line", "0|")
	for _, command := range commands {
		c.refuses(command+ann, "other_life")
		c.refuses(command+" --life 0", "other_life")
		exits(t, c.Cluster, 2, command+" --life=", "not the id of a life")
	}
	c.wantUntouched("acme", "bob")
	wait.For(t, "the log", func() bool { return strings.Contains(c.run("keys logs acme"), "bob-line") })
	for _, command := range []string{"keys delete acme other --yes", "keys resume --all", "keys limit acme", "keys limit --default --rate 5/s"} {
		exits(t, c.Cluster, 2, command+bob, "--life is for")
	}
	for _, command := range commands[:4] {
		c.run(command + bob)
	}
	c.refuses("keys show acme")
}

// TestConsoleOfNextOwner: the console says that a restore brings a former owner back, and changes only the key that it has shown.
func TestConsoleOfNextOwner(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startArchived(t, 1, "acme")
	moment := restoreMomentNow()
	page := browser.Open(t, "http://"+c.APIs[0]+"/ui/#/keys/show?key=acme")
	page.Click("Delete …")
	page.Await("loses")
	c.run("keys delete acme --yes")
	c.signUpAs("acme", "bob")
	page.Click("Delete the key")
	page.Await("the request is not meant for it")
	page.Click("Close")
	c.wantUntouched("acme", "bob")

	page.Click("Read again")
	page.Await("the name was used again")
	page.Type("Time or request id", moment)
	page.Await("perhaps of a former owner")
	page.Click("Replace it by the other key")
	page.Await("The key is restored")
	c.want("acme/", "1|1|a|")
}
