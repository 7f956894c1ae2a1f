//go:build bench && linux

package bench

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

// TestLibrariesDrain measures the CPU time that idle direct clients spend on one drain in a ring of 65,536 slots. The clients of the
// last release and of this build follow the same drain, of one of three nodes.
func TestLibrariesDrain(t *testing.T) {
	builds, languages := libraryBuilds(t), chosenLanguages(t)
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, Nodes: 3, State: api.StateManaged, Replicas: 2, ControlArgs: []string{"--slots", "65536"}})
	var callers []*libraryLoad
	for _, language := range languages {
		for _, build := range builds {
			side := &librarySide{}
			side.caller, side.callerURL = language.prepare(t, build.source).start(t, "MEMBERS="+c.APIs[0])
			callers = append(callers, &libraryLoad{t: t, side: side, web: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
		}
	}
	// used first reads through each client, which needs a ring.
	used := func() (times []time.Duration) {
		for _, caller := range callers {
			caller.expect(http.MethodPost, caller.side.callerURL+"/call?times=1&url="+url.QueryEscape("http://service/kv/greeting"), http.StatusOK, "hello")
			times = append(times, cpuNanoseconds(familyOf(caller.side.caller)))
		}
		return times
	}
	if err := newKV(c.ProxyAddrs[0]).put(t.Context(), "greeting", []byte("hello")); err != nil {
		t.Fatal(err)
	}
	before, began := used(), time.Now()
	if _, err := c.Client.Drain(t.Context(), "n1"); err != nil {
		t.Fatal(err)
	}
	c.Settle()
	took, after := time.Since(began), used()

	var table figures
	table.add("", *librariesRelease, "this build")
	for i, language := range languages {
		table.add(language.name, milliseconds(after[2*i]-before[2*i]), milliseconds(after[2*i+1]-before[2*i+1]))
	}
	table.print(fmt.Sprintf("CPU ms of a direct client during a drain of %.0f s", took.Seconds()))
}
