//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/tests/browser"
	"github.com/stead-io/stead/tests/wait"
)

// Members rightly warn if the disk on which the tests run has less than 10 % free. Tests that expect a healthy cluster accept exactly that
// warning, and only if they measure such a disk themselves.

var (
	lowDiskWarning = regexp.MustCompile(`[Tt]he disk of c\d+ is nearly full: [\d.]+ % free`)
	doctorLine     = regexp.MustCompile(`(?m)^stead doctor *(#.*)?$`)
)

// isDiskLow allows one percent more, because other tests write and delete files meanwhile.
func isDiskLow() bool {
	free, size, err := durable.DiskSpace(os.TempDir())
	return err == nil && float64(free) < 0.11*float64(size)
}

// withoutLowDisk returns the findings as they would be with enough space: one that is ok instead of the members' warnings.
func (d diagnosis) withoutLowDisk() diagnosis {
	all, isReplaced := d.Findings, false
	d.Findings = nil
	for _, finding := range all {
		if finding.Level == "warn" && finding.Check == "disks" && lowDiskWarning.MatchString(finding.What) && isDiskLow() {
			if isReplaced {
				continue
			}
			finding.Level, isReplaced = "ok", true
		}
		d.Findings = append(d.Findings, finding)
	}
	return d
}

// acceptLowDisk returns a script in which a warning of `stead doctor` does not end it. At its end, the test checks those warnings.
func acceptLowDisk(t *testing.T, script string) string {
	if !isDiskLow() || !doctorLine.MatchString(script) {
		return script
	}
	file := filepath.Join(t.TempDir(), "doctor.json")
	t.Cleanup(func() {
		output, _ := os.ReadFile(file)
		for line := range strings.Lines(string(output)) {
			var d diagnosis
			if err := json.Unmarshal([]byte(line), &d); err != nil {
				t.Errorf("%v in %s", err, line)
			}
			for _, finding := range d.Findings {
				if finding.Level != "ok" && (finding.Check != "disks" || !lowDiskWarning.MatchString(finding.What)) {
					t.Errorf("stead doctor: %+v", finding)
				}
			}
		}
	})
	return doctorLine.ReplaceAllLiteralString(script, fmt.Sprintf("stead doctor -o json >>'%s' || [ $? = 1 ]", file))
}

// awaitAllWell waits until the console's overview has no findings.
func awaitAllWell(t *testing.T, page *browser.Page) {
	t.Helper()
	wait.NoError(t, func() error {
		text := page.Text()
		onlyDisks := fmt.Sprintf("Works, with %d warning", len(lowDiskWarning.FindAllString(text, -1)))
		if strings.Contains(text, "All is well") || isDiskLow() && strings.Contains(text, onlyDisks) {
			return nil
		}
		return fmt.Errorf("not all is well:\n%s", text)
	})
}
