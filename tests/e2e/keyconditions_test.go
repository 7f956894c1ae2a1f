//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestProgramsByControlAPI reads and changes the programs of keys with the requests that the console sends to members.
func TestProgramsByControlAPI(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{}, 1)
	c.run(firstRelease)
	c.run("keys create ann bob --program notes")
	c.want("ann/", "1|")
	c.run("keys suspend bob")
	c.run("domains add www.ann.example.com --redirect ann.example.com")
	c.run("domains add ann.example.com ann")

	got := c.conditions("bob", "none", "ann", "bob")
	_, port, _ := strings.Cut(c.ProxyAddrs[0], ":")
	if want := (api.KeyCondition{Key: "ann", State: api.ProgramAwake, Program: "notes", Release: 1, Site: "http://ann.example.com:" + port + "/", Hosts: 1}); got[2] != want {
		t.Errorf("got %+v, want %+v", got[2], want)
	}
	if bob := got[3]; bob.State != api.ProgramAsleep || bob.Restriction == nil || bob.Next != 1 || bob.Site != c.url("bob/") {
		t.Errorf("a suspended key that has never run: %+v", bob)
	}
	if got[1].State != api.ProgramAbsent {
		t.Errorf("a key that does not exist: %+v", got[1])
	}
	c.changeProgramsByControlAPI()

	var counts api.ReleaseCounts
	c.callMember(http.MethodGet, "releases", "", http.StatusOK, &counts)
	if r := counts.Releases; len(r) != 2 || r[0].Keys != 1 || r[1].Keys != 1 || r[1].Due != 1 || r[1].Requests == 0 || counts.Missing != nil {
		t.Errorf("one key has run release 1, and one has run none: %+v", counts)
	}

	c.sidecars[0].Kill()
	if bob := c.conditions("bob")[0]; bob.State != api.ProgramUnknown || bob.Reason == "" || bob.Restriction == nil || bob.Site == "" {
		t.Errorf("without its node, the members still know the suspension and the site: %+v", bob)
	}
	c.callMember(http.MethodGet, "releases", "", http.StatusOK, &counts)
	if len(counts.Missing) == 0 {
		t.Errorf("without the node, the numbers seem whole: %+v", counts)
	}
}

func (c *releaseCluster) changeProgramsByControlAPI() {
	var changed api.ProgramChanged
	c.callMember(http.MethodPost, "variables", `{"key": "ann", "env": ["PLAN=hush", "HOME=/"]}`, http.StatusOK, &changed)
	if len(changed.Warnings) != 1 || !strings.Contains(changed.Warnings[0], "HOME") {
		c.t.Errorf("no warning of HOME: %+v", changed)
	}
	c.want("ann/", "1|1||hush|")
	if history := c.run("ring history -o json"); !strings.Contains(history, "keys set") || strings.Contains(history, "hush") {
		c.t.Errorf("the history lacks the change, or has the value: %s", history)
	}
	for _, want := range []api.ProgramState{api.ProgramAsleep, api.ProgramAwake} { // the repetition stops nothing
		c.callMember(http.MethodPost, "restart", `{"key": "ann"}`, http.StatusOK, &changed, api.HeaderIdempotencyKey, "once")
		if got := c.conditions("ann")[0].State; got != want {
			c.t.Errorf("after a restart, the key is %s, want %s", got, want)
		}
		c.want("ann/", "1|1||hush|")
	}
	c.callMember(http.MethodPost, "restart", `{"key": "none"}`, http.StatusNotFound, nil)
	c.callMember(http.MethodPost, "variables", `{"key": "none", "env": ["A=1"]}`, http.StatusNotFound, nil)
	c.callMember(http.MethodPost, "variables", `{"key": "ann", "env": ["A=`+strings.Repeat("a", api.VariablesSizeMax-2)+`"]}`, http.StatusRequestEntityTooLarge, nil)
	c.callMember(http.MethodPost, "conditions", `{"keys": [`+strings.Repeat(`"a", `, api.KeyConditionsMax)+`"a"]}`, http.StatusBadRequest, nil)
	for path, method := range map[string]string{"conditions": "POST", "restart": "POST", "variables": "POST", "releases": "GET"} {
		c.callMember(method, path, `{"key": "ann"}`, http.StatusForbidden, nil, "Sec-Fetch-Site", "cross-site")
	}
	c.want("ann/", "1|1||hush|")
}

// conditions returns those of some encoded keys. While a node runs, it asks until that has responded in time.
func (c *releaseCluster) conditions(keys ...string) []api.KeyCondition {
	c.t.Helper()
	var got api.KeyConditions
	c.Await("the conditions of keys", func(context.Context) bool {
		got = api.KeyConditions{}
		c.callMember(http.MethodPost, "conditions", `{"keys": ["`+strings.Join(keys, `", "`)+`"]}`, http.StatusOK, &got)
		_, isGone := c.sidecars[0].Exited()
		isLate := !isGone && slices.ContainsFunc(got.Keys, func(one api.KeyCondition) bool { return one.State == api.ProgramUnknown })
		return !isLate && got.Keys[0].Site != "" // a proxy is up
	})
	return got.Keys
}

// callMember sends a request below /v1/keys/, and expects a status. result may be nil.
func (c *releaseCluster) callMember(method, path, body string, status int, result any, headers ...string) {
	c.t.Helper()
	got := must(c.t, method, "http://"+c.APIs[0]+"/v1/keys/"+path, []byte(body), headers...)
	if got.status != status {
		c.t.Fatalf("%s: %d %s, want %d", path, got.status, got.body, status)
	}
	if err := json.Unmarshal(got.body, &result); err != nil {
		c.t.Fatalf("%s: %v", path, err)
	}
}
