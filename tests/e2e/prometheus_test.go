//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// prometheusServer is a real Prometheus that scrapes a cluster.
type prometheusServer struct {
	t       *testing.T
	address string
	targets int
}

// prometheusDir is where the configuration in the docs has its files.
const prometheusDir = "/etc/prometheus/stead"

// What the test changes in the configuration and the rules: the processes, and times, so that alerts fire within seconds.
var (
	documentedConfig = regexp.MustCompile("(?s)```yaml\n(global:.*?)```")
	documentedTarget = regexp.MustCompile(`(?m)^( *- \{targets: \[")[^:]+:(\d+)("\], labels: \{cluster: shop, instance: )\w+(\}\}).*\n`)
	alertFor         = regexp.MustCompile(`(?m)^( +for:) .*$`)
	alertRange       = regexp.MustCompile(`\[[1-9]m\]`)
)

// startPrometheus runs Prometheus with the configuration in docs/operating/monitoring.md and the alerts in docs/prometheus.
func startPrometheus(t *testing.T, c *faultsCluster) *prometheusServer {
	t.Helper()
	path, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("Prometheus is not installed")
	}
	p := &prometheusServer{t: t, address: "127.0.0.1:9090"}
	c.issue(transport.RoleReader, "prometheus", "")
	rules := p.read("../../docs/prometheus/alerts.yml")
	rules = alertRange.ReplaceAllString(alertFor.ReplaceAllString(rules, "$1 2s"), "[5s]")
	p.write(filepath.Join(c.pki(), "alerts.yml"), rules)

	found := documentedConfig.FindStringSubmatch(p.read("../../docs/operating/monitoring.md"))
	if found == nil {
		t.Fatal("the docs have no configuration of Prometheus")
	}
	config := documentedTarget.ReplaceAllStringFunc(found[1], func(line string) (lines string) {
		parts := documentedTarget.FindStringSubmatch(line)
		for _, name := range c.scraped[parts[2]] {
			p.targets++
			lines += parts[1] + c.network.Address(name) + ":" + parts[2] + parts[3] + name + parts[4] + "\n"
		}
		return lines
	})
	config = strings.ReplaceAll(strings.ReplaceAll(config, prometheusDir, c.pki()), " 15s", " 1s")
	file := filepath.Join(c.dir, "prometheus.yml")
	p.write(file, config)
	cluster.Run(t, "prometheus", path, "--config.file", file, "--storage.tsdb.path", filepath.Join(c.dir, "tsdb"), "--web.listen-address", p.address)
	return p
}

func (p *prometheusServer) read(path string) string {
	p.t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		p.t.Fatal(err)
	}
	return string(content)
}

func (p *prometheusServer) write(path, content string) {
	p.t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		p.t.Fatal(err)
	}
}

// lookBack lists alerts about several minutes: they still fire long after a fault.
var lookBack = []string{"SteadElectionsRepeat", "SteadSlow"}

// get reads a list of Prometheus' API. It stays as it was if Prometheus is not ready yet.
func (p *prometheusServer) get(path string, list any) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Second)
	defer cancel()
	response, err := try(ctx, http.MethodGet, "http://"+p.address+path, nil)
	if err != nil || response.status == http.StatusServiceUnavailable {
		return
	}
	if err := json.Unmarshal(response.body, list); err != nil {
		p.t.Fatalf("%s: %v in %s", path, err, response.body)
	}
}

// alerts returns the alerts that fire.
func (p *prometheusServer) alerts() (lines []string) {
	p.t.Helper()
	var list struct {
		Data struct {
			Alerts []struct {
				State               string
				Labels, Annotations map[string]string
			}
		}
	}
	p.get("/api/v1/alerts", &list)
	for _, alert := range list.Data.Alerts {
		if alert.State == "firing" && !slices.Contains(lookBack, alert.Labels["alertname"]) {
			lines = append(lines, alert.Labels["alertname"]+": "+alert.Annotations["summary"])
		}
	}
	slices.Sort(lines)
	return lines
}

// scrapes returns how many processes Prometheus can scrape, and why it cannot scrape others.
func (p *prometheusServer) scrapes() (up int, failures []string) {
	p.t.Helper()
	var list struct {
		Data struct {
			ActiveTargets []struct{ Health, LastError string }
		}
	}
	p.get("/api/v1/targets", &list)
	for _, target := range list.Data.ActiveTargets {
		if target.Health == "up" {
			up++
		} else {
			failures = append(failures, target.LastError)
		}
	}
	return up, failures
}

// awaitSilence waits until Prometheus scrapes all processes, and no alert fires.
func (p *prometheusServer) awaitSilence() {
	p.t.Helper()
	wait.NoError(p.t, func() error {
		up, failures := p.scrapes()
		if firing := p.alerts(); up != p.targets || len(firing) > 0 {
			return fmt.Errorf("%d of %d processes are scraped (%v), and alerts fire: %v", up, p.targets, failures, firing)
		}
		return nil
	})
}
