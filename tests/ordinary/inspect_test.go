//go:build e2e && linux

package ordinary

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
)

// savedLateFinding is a part of the doctor's finding for api.FileSavedLate.
const savedLateFinding = "that its program saves after it has responded"

// stallReports are parts of the warnings and findings with which Stead reports that the machine has stalled a process for about a second.
// No setting makes these timers patient.
var stallReports = []string{
	"this process was suspended", // the leader has not run for a second
	"proxy is down",              // the proxy has sent no beat for 750 ms
	"it pauses again and again",  // a node or the proxy has measured its own stalls
}

// isExcusedStall lets the hurried round of CI pass on a noisy machine. Other runs excuse no stall.
func isExcusedStall(text string) bool {
	isStall := slices.ContainsFunc(stallReports, func(part string) bool { return strings.Contains(text, part) })
	return isStall && isHurried()
}

// killCounter counts the programs that the sidecar has killed, and those that have crashed.
const killCounter = "stead_sidecar_directory_undone_total"

// inspect adds what an operator would find wrong with the cluster.
func (s *site) inspect(found *complaints) {
	s.askDoctor(found)
	for _, node := range s.nodes {
		s.countKills(node.Name, found)
		s.findKeptFiles(node.Name, found)
	}
	s.readLogs(found)
}

func (s *site) askDoctor(found *complaints) {
	var report struct{ Findings []api.Finding }
	output, exitErr := s.stead("doctor", "--output", "json") // any finding makes it fail
	if err := json.Unmarshal(output, &report); err != nil {
		s.t.Fatalf("cannot read the doctor's report: %v", errors.Join(err, exitErr))
	}
	for _, f := range report.Findings {
		isTrulyLate := s.savesLate && strings.Contains(f.What, savedLateFinding)
		if f.Level != "ok" && !isTrulyLate && !isExcusedStall(f.What) {
			found.addOnce(finding, f.Check, f.Level+": "+f.What)
		}
	}
}

func (s *site) countKills(node string, found *complaints) {
	_, rest, exists := strings.Cut(s.metricsOf(node), "\n"+killCounter+" ")
	if !exists {
		s.t.Fatalf("%s lacks the metric %s", node, killCounter)
	}
	value, _, _ := strings.Cut(rest, "\n")
	for i := range parseNumber(s.t, value) {
		found.addOnce(kill, killCounter, fmt.Sprintf("number %d on %s", i+1, node))
	}
}

func (s *site) metricsOf(node string) string {
	operator := s.Security(transport.RoleOperator, "ann")
	scraper := http.Client{Transport: operator.Transport(transport.Identity{Role: transport.RoleNode}), Timeout: stepMax}
	defer scraper.CloseIdleConnections()
	response, err := scraper.Get("https://" + s.nodeAdmins[node] + "/metrics")
	must(s.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(s.t, err)
	return string(text)
}

func (s *site) findKeptFiles(node string, found *complaints) {
	err := filepath.WalkDir(filepath.Join(s.Dir(node), "set-aside"), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			found.addOnce(keptFile, "set-aside", path)
		}
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		must(s.t, err)
	}
}

// readLogs adds the new lines that are above the level INFO, or are no JSON.
func (s *site) readLogs(found *complaints) {
	for _, log := range s.logs {
		for line := range strings.Lines(log.take()) {
			var entry struct{ Level, Msg, Kind string }
			_ = json.Unmarshal([]byte(line), &entry) // a line such as a panic's has no level then
			isTrulyLate := s.savesLate && entry.Kind == string(api.FileSavedLate)
			if entry.Level != "INFO" && !isTrulyLate && !isExcusedStall(line) {
				found.add(warning, entry.Msg, log.process+": "+line)
			}
		}
	}
}
