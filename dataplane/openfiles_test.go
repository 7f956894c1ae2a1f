package dataplane

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
)

// TestOpenFilesWarning checks that the proxy warns once per configuration that allows more connections than open files.
func TestOpenFilesWarning(t *testing.T) {
	t.Parallel()
	files, known := openFilesMax()
	if !known || files > math.MaxInt32 {
		t.Skip("there is no limit of open files")
	}
	most := int(files) - 1
	// expect checks the warnings since the last call: there is one that names a number of connections, or none for 0.
	expect := func(log *recordedLog, wantConnections int) {
		t.Helper()
		var warnings []string
		for _, entry := range log.take() {
			if strings.Contains(entry, "open files") {
				warnings = append(warnings, entry)
			}
		}
		want := fmt.Sprintf(" connections=%d open_files=%d", wantConnections, files)
		if wantConnections == 0 && len(warnings) > 0 || wantConnections > 0 && (len(warnings) != 1 || !strings.HasSuffix(warnings[0], want)) {
			t.Errorf("got the warnings %q, want one for %d connections", warnings, wantConnections)
		}
	}
	f := func(connections, wantConnections int) (*Proxy, *recordedLog) {
		t.Helper()
		log := &recordedLog{level: slog.LevelWarn}
		proxy, _ := start(t, ringOf(t, 1, 1), log.set, func(c *Config) { c.Connections = connections })
		expect(log, wantConnections)
		return proxy, log
	}
	f(most, 0)
	f(most+1, most+1)
	proxy, log := f(math.MaxInt, math.MaxInt)
	next := proxy.settings.initial
	reload := func(connections, wantConnections int) {
		t.Helper()
		next.Connections = connections
		if err := proxy.Reload(next); err != nil {
			t.Fatal(err)
		}
		expect(log, wantConnections)
	}
	reload(math.MaxInt, 0)
	reload(most, 0)
	reload(most, 0)
	reload(most+1, most+1)
	reload(most+1, 0)
}
