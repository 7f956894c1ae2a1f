package observability

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

var updateDocs = flag.Bool("update-docs", false, "rewrite docs/reference/metrics.md")

const metricsDoc = "../../docs/reference/metrics.md"

// ownPrefix is the prefix of Stead's metrics. Others come from Go and the operating system.
const ownPrefix = "stead_"

// TestMetricsAreDocumented checks that docs/reference/metrics.md lists the metrics that running processes export.
func TestMetricsAreDocumented(t *testing.T) {
	want := metricsPage(processes(t))
	if *updateDocs {
		if err := os.WriteFile(metricsDoc, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(metricsDoc)
	if err != nil || string(got) != want {
		t.Fatalf("%s is out of date (%v); run go test ./tests/observability -update-docs", metricsDoc, err)
	}
}

func metricsPage(processes []process) string {
	var page strings.Builder
	page.WriteString(`# Metrics

Every process exports its metrics as Prometheus text. Names end in their unit (` + "`_seconds`, `_bytes`" + `), and those of
counters in ` + "`_total`" + `. A metric without a unit counts what it is named after. Every process also exports ` + "`go_*`" + ` and
` + "`process_*`" + `: memory, garbage collection, CPU, open files. Collect the metrics of all members: only the leader knows the
proxies and the beats of nodes.

[grafana/stead.json](../grafana/stead.json) is a dashboard of these metrics, and
[prometheus/alerts.yml](../prometheus/alerts.yml) has alert rules. A test generates this page from running processes.
`)
	for _, process := range processes {
		fmt.Fprintf(&page, "\n## %s\n\n%s.\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n", process.name, process.where)
		for _, metric := range process.metrics {
			if strings.HasPrefix(metric.name, ownPrefix) {
				fmt.Fprintf(&page, "| `%s` | %s | %s | %s |\n", metric.name, metric.kind, strings.Join(metric.labels, ", "), metric.help)
			}
		}
	}
	return page.String()
}

var goodName = regexp.MustCompile(`^stead_[a-z]+(_[a-z]+)*$`)

// TestMetricsAreNamedWell checks the names against Prometheus' rules, and that each metric has a help text.
func TestMetricsAreNamedWell(t *testing.T) {
	for _, process := range processes(t) {
		for _, metric := range process.metrics {
			if !strings.HasPrefix(metric.name, ownPrefix) {
				continue
			}
			counter := metric.kind == "counter"
			switch {
			case !goodName.MatchString(metric.name):
				t.Errorf("%s: %s is not in lower case with underscores", process.name, metric.name)
			case counter != strings.HasSuffix(metric.name, "_total"):
				t.Errorf("%s: %s is a %s; exactly the counters must end in _total", process.name, metric.name, metric.kind)
			case metric.kind == "histogram" && !strings.HasSuffix(metric.name, "_seconds") && !strings.HasSuffix(metric.name, "_bytes"):
				t.Errorf("%s: %s is a histogram without a unit", process.name, metric.name)
			case !strings.HasSuffix(metric.help, "."):
				t.Errorf("%s: %s has no help text that ends with a full stop", process.name, metric.name)
			}
		}
	}
}
