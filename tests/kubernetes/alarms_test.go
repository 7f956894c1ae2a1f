//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestOnlyNewInstallationsRefuseAlarms(t *testing.T) {
	const set = `{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"annotations": {%s}}}`
	existing := map[string]string{
		"new/statefulsets":                `{"apiVersion": "apps/v1", "kind": "StatefulSetList", "items": []}`,
		"earlier/statefulsets/stead-node": fmt.Sprintf(set, `"stead.io/keep-deleted": "1h"`),
		"later/statefulsets/stead-node":   fmt.Sprintf(set, `"stead.io/refuse-alarms": "true"`),
	}
	f := func(flags, want string) {
		t.Helper()
		expectHelper(t, "stead.refuseAlarms", existing, want, strings.Fields("stead "+flags)...)
	}
	f("--namespace=new --dry-run=server", "true")
	f("--namespace=later --dry-run=server --is-upgrade", "true")
	f("--namespace=earlier --dry-run=server --is-upgrade", "")
	f("--namespace=earlier", "")
}

// TestRefusalOfAlarmsIsRemembered renders the whole chart as a new installation. The user's own flag comes last, and so wins.
func TestRefusalOfAlarmsIsRemembered(t *testing.T) {
	needHelm(t)
	r := renderWithHelper(t, `{{ define "stead.foundingFlag" }}{{ last . }}{{ end }}`, "proxies.args[0]=--refuse-alarms=false")
	if got := r.statefulSets["stead-node"].Annotations; !maps.Equal(got, map[string]string{"stead.io/refuse-alarms": "true"}) {
		t.Errorf("the nodes have the annotations %v", got)
	}
	args := r.templates()["stead-proxy"].Spec.Containers[0].Args
	if !slices.Equal(args[len(args)-2:], []string{"--refuse-alarms=true", "--refuse-alarms=false"}) {
		t.Errorf("the proxies have the flags %q", args)
	}
}
