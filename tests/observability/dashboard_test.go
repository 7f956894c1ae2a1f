package observability

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/tier"
)

const (
	dashboardFile = "../../docs/grafana/stead.json"
	alertsFile    = "../../docs/prometheus/alerts.yml"

	playedAlertsFile = "alerts.yml"
)

// panel has the fields of a Grafana panel that the test needs.
type panel struct {
	ID          int
	Type, Title string
	Description string
	Targets     []struct{ Expr, LegendFormat string }
}

func panels(t *testing.T) []panel {
	t.Helper()
	raw, err := os.ReadFile(dashboardFile)
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		UID, Title string
		Panels     []panel
	}
	if err := json.Unmarshal(raw, &dashboard); err != nil {
		t.Fatal(err)
	}
	if dashboard.UID == "" || dashboard.Title == "" || len(dashboard.Panels) == 0 {
		t.Fatalf("%s is not a dashboard", dashboardFile)
	}
	return dashboard.Panels
}

// TestDashboardIsComplete checks that every panel has a unique id, a title, a description and a query.
func TestDashboardIsComplete(t *testing.T) {
	seen := map[int]bool{}
	var rows []string
	for _, panel := range panels(t) {
		if seen[panel.ID] || panel.Title == "" {
			t.Errorf("panel %d %q has no unique id or no title", panel.ID, panel.Title)
		}
		seen[panel.ID] = true
		switch {
		case panel.Type == "row":
			rows = append(rows, panel.Title)
		case panel.Description == "" || len(panel.Targets) == 0:
			t.Errorf("panel %q has no description or no query", panel.Title)
		}
	}
	if want := []string{"Cluster", "Ring", "Nodes", "Proxies", "Requests", "Alarms of keys", "Archive"}; !slices.Equal(rows, want) {
		t.Errorf("the rows are %v, not %v", rows, want)
	}
}

// rule has the fields of an alert rule that the test needs.
type rule struct{ name, expr, severity, summary, description string }

var ruleLine = regexp.MustCompile(`^\s*(?:- )?(alert|expr|labels|summary|description): (.*)$`)

// alerts reads the rules line by line, because the file has one line per field.
func alerts(t *testing.T) []rule {
	t.Helper()
	raw, err := os.ReadFile(alertsFile)
	if err != nil {
		t.Fatal(err)
	}
	var rules []rule
	for line := range strings.Lines(string(raw)) {
		found := ruleLine.FindStringSubmatch(strings.TrimRight(line, "\n"))
		if found == nil {
			continue
		}
		if found[1] == "alert" {
			rules = append(rules, rule{name: found[2]})
			continue
		}
		if len(rules) == 0 {
			t.Fatalf("%q is before the first alert", found[0])
		}
		last := &rules[len(rules)-1]
		field := map[string]*string{"expr": &last.expr, "labels": &last.severity, "summary": &last.summary, "description": &last.description}[found[1]]
		*field = found[2]
	}
	return rules
}

func TestAlertsAreComplete(t *testing.T) {
	rules := alerts(t)
	if len(rules) < 10 {
		t.Errorf("found only %d rules", len(rules))
	}
	names := map[string]bool{}
	for _, rule := range rules {
		severity := rule.severity == "{severity: page}" || rule.severity == "{severity: ticket}"
		if names[rule.name] || !strings.HasPrefix(rule.name, "Stead") || rule.expr == "" || !severity || rule.summary == "" || rule.description == "" {
			t.Errorf("rule %+v is incomplete", rule)
		}
		names[rule.name] = true
	}
	played, err := os.ReadFile(playedAlertsFile)
	if err != nil {
		t.Fatal(err)
	}
	for name := range names {
		if !strings.Contains(string(played), "name: "+name+"\n") && !strings.Contains(string(played), "name: "+name+" when ") {
			t.Errorf("%s does not play %s", playedAlertsFile, name)
		}
	}
}

// TestAlertsFire plays each alert.
func TestAlertsFire(t *testing.T) {
	tier.Long(t)
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool of Prometheus is not installed")
	}
	for _, args := range [][]string{{"check", "rules", alertsFile}, {"test", "rules", playedAlertsFile}} {
		command := exec.CommandContext(t.Context(), promtool, args...)
		command.Env = append(command.Environ(), "GOGC=800") // saves a third of its time
		if output, err := command.CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, output)
		}
	}
}

// TestDashboardAndAlertsUseExportedMetrics checks that some process exports every metric and label in the dashboard and the alerts.
func TestDashboardAndAlertsUseExportedMetrics(t *testing.T) {
	exported := map[string]metric{}
	for _, process := range processes(t) {
		for _, metric := range process.metrics {
			exported[metric.name] = metric
		}
	}
	for _, panel := range panels(t) {
		for _, target := range panel.Targets {
			checkExpression(t, exported, "panel "+panel.Title, target.Expr)
			for _, label := range legendLabel.FindAllStringSubmatch(target.LegendFormat, -1) {
				checkLabel(t, exported, "panel "+panel.Title, target.Expr, label[1])
			}
		}
	}
	for _, rule := range alerts(t) {
		checkExpression(t, exported, "alert "+rule.name, rule.expr)
	}
}

var (
	metricName  = regexp.MustCompile(`\b(stead|go|process)_[a-z0-9_]+`)
	matcher     = regexp.MustCompile(`([a-z_]+)(?:=~|!~|!=|=)"`)
	grouping    = regexp.MustCompile(`\bby \(([^)]*)\)`)
	legendLabel = regexp.MustCompile(`\{\{([a-z_]+)\}\}`)
)

func checkExpression(t *testing.T, exported map[string]metric, where, expression string) {
	t.Helper()
	names := metricName.FindAllString(expression, -1)
	if len(names) == 0 || strings.Count(expression, "(") != strings.Count(expression, ")") {
		t.Errorf("%s: %s names no metric, or its parentheses do not match", where, expression)
	}
	for _, name := range names {
		if _, known := find(exported, name); !known && !slices.Contains(targetLabels, name) {
			t.Errorf("%s: no process exports %s", where, name)
		}
	}
	for _, label := range matcher.FindAllStringSubmatch(expression, -1) {
		checkLabel(t, exported, where, expression, label[1])
	}
	for _, group := range grouping.FindAllStringSubmatch(expression, -1) {
		for label := range strings.SplitSeq(group[1], ",") {
			checkLabel(t, exported, where, expression, strings.TrimSpace(label))
		}
	}
}

// targetLabels are added by Prometheus: by itself, by its configuration, or from GET /v1/targets. Members and proxies add "service"
// themselves, if there are several.
var targetLabels = []string{"instance", "job", "cluster", "stead_role", "service"}

// checkLabel checks that a metric of the expression has the label.
func checkLabel(t *testing.T, exported map[string]metric, where, expression, label string) {
	t.Helper()
	if slices.Contains(targetLabels, label) {
		return
	}
	for _, name := range metricName.FindAllString(expression, -1) {
		metric, _ := find(exported, name)
		if slices.Contains(metric.labels, label) || label == "le" && metric.kind == "histogram" {
			return
		}
	}
	t.Errorf("%s: no metric in %s has the label %s", where, expression, label)
}

// find returns a metric by the name of one of its series.
func find(exported map[string]metric, name string) (metric, bool) {
	if found, known := exported[name]; known && found.kind != "histogram" {
		return found, true
	}
	for _, suffix := range []string{"_bucket", "_sum", "_count"} {
		if base, cut := strings.CutSuffix(name, suffix); cut && exported[base].kind == "histogram" {
			return exported[base], true
		}
	}
	return metric{}, false
}
