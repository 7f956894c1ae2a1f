//go:build e2e && linux

package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// TestOverriddenVariables: each command that leaves an override names it, and so does the log of a key that does not start.
func TestOverriddenVariables(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{}, 1)
	dir := withFiles(t, "app.env", "PORT=3000\n", "fails.py", "import os\nprint('port', os.environ['PORT'])\nos._exit(1)\n")
	file := " --env-file " + dir + "/app.env"
	c.run("deploy notes --dir "+dir+file+" -- /usr/bin/python3 -S fails.py", "the variable PORT overrides")
	c.run("deploy notes --env PLAN=pro", "--unset PORT")
	c.run("keys create ann --program notes --env DATA=data", "the variable DATA overrides")

	id := must(t, http.MethodGet, c.url("ann/"), nil).header.Get("X-Request-Id")
	c.Await("the request in the log", func(context.Context) bool { return strings.Contains(c.run("keys logs ann"), "request "+id+" (GET") })
	c.run("keys logs ann", "port 3000", "the variable PORT overrides")

	for _, command := range []string{"deploy notes --dir " + dir, "keys set ann --env DATA={data}"} {
		if said := c.run(command + file + " --unset PORT"); strings.Contains(said, "overrides") {
			t.Error(said)
		}
	}
}

func TestShellVariablesAreNoPlaceholders(t *testing.T) {
	t.Parallel()
	c := startReleases(t, cluster.Options{}, 1)
	stead(t, c.Cluster, "deploy", "notes", "--dir", "testdata/versioned", "--env", "PLAN=${key}${{key}}{key}", "--",
		"/bin/sh", "-c", "port={port}; exec /usr/bin/python3 -S versioned.py ${port}")
	c.run("keys create ann --program notes")
	c.want("ann/", "1|1||${key}${key}ann|")
	if got := stead(t, c.Cluster, "keys", "exec", "ann", "--", "sh", "-c", "key=own; echo ${key} ${{key}} {key}"); !strings.HasSuffix(got, "own own ann\n") {
		t.Error(got)
	}
}
