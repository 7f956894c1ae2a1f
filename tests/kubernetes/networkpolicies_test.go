//go:build e2e && linux

package kubernetes

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// openPorts returns the ports of all workloads that the policies open to a pod in the release's namespace, as WORKLOAD:PORT.
func (r *rendered) openPorts(from labels.Set) string {
	var open []string
	for name, template := range r.templates() {
		for _, port := range template.Spec.Containers[0].Ports {
			if r.admits(template.Labels, port.ContainerPort, from) {
				open = append(open, strings.TrimPrefix(name, "stead-")+":"+port.Name)
			}
		}
	}
	slices.Sort(open)
	return strings.Join(open, " ")
}

func (r *rendered) admits(to labels.Set, port int32, from labels.Set) bool {
	isPeer := func(peer networkingv1.NetworkPolicyPeer) bool {
		return labels.SelectorFromSet(peer.PodSelector.MatchLabels).Matches(from)
	}
	hasPort := func(ports networkingv1.NetworkPolicyPort) bool {
		return ports.Port.IntVal <= port && port <= *cmp.Or(ports.EndPort, &ports.Port.IntVal)
	}
	isSelected, isAdmitted := false, false
	for _, policy := range r.policies {
		if labels.SelectorFromSet(policy.Spec.PodSelector.MatchLabels).Matches(to) {
			isSelected = true
			isAdmitted = isAdmitted || slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
				return (rule.From == nil || slices.ContainsFunc(rule.From, isPeer)) && (rule.Ports == nil || slices.ContainsFunc(rule.Ports, hasPort))
			})
		}
	}
	return isAdmitted || !isSelected
}

// TestPortsWithoutTLS looks at each port that a pod declares.
func TestPortsWithoutTLS(t *testing.T) {
	needHelm(t)
	f := func(r *rendered, from labels.Set, want string) {
		t.Helper()
		if got := r.openPorts(from); got != want {
			t.Errorf("%v reaches %s, want %s", from, got, want)
		}
	}
	const (
		sidecars = "tls.enabled=false,service.image=example.com/notes:1,service.command={app},cluster.state=none"
		public   = "proxy:clients proxy:health"
		all      = "control:api control:health control:raft node:admin node:health node:node proxy:admin " + public
	)
	other, prometheus := labels.Set{"app": "web"}, labels.Set{"app.kubernetes.io/name": "prometheus"}

	r := mustRender(t, sidecars, "networkPolicy.admit[0].podSelector.matchLabels.app=shop")
	f(r, other, public)
	f(r, prometheus, all)
	f(r, labels.Set{"app": "shop"}, all)
	f(r, r.templates()["stead-proxy"].Labels, all)
	f(mustRender(t, sidecars, "networkPolicy=null"), prometheus, public)

	r = mustRender(t, sidecars, "networkPolicy.clients[0].podSelector.matchLabels.app=gateway")
	f(r, other, "")
	f(r, labels.Set{"app": "gateway"}, public)

	r = mustRender(t, syncValues)
	f(r, other, public)
	f(r, prometheus, "proxy:admin "+public)

	r = renderWithHelper(t, `{{ define "stead.staysOpen" }}true{{ end }}`, sidecars)
	f(r, other, "control:api control:health control:raft node:admin node:health node:node "+public)

	if policies := mustRender(t, "tls.enabled=true").policies; len(policies) > 0 {
		t.Errorf("with TLS, there are the policies %v", policies)
	}
}

// TestUpgradeKeepsClientsOfNodes: only an installation that has had no policy for its members stays open, until the operator names its clients.
func TestUpgradeKeepsClientsOfNodes(t *testing.T) {
	const set, policy = `{"apiVersion": "apps/v1", "kind": "StatefulSet"}`, `{"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy"}`
	existing := map[string]string{
		"earlier/statefulsets/stead-control": set,
		"later/statefulsets/stead-control":   set, "later/networkpolicies/stead-control": policy,
	}
	f := func(flags, want string) {
		t.Helper()
		expectHelper(t, "stead.staysOpen", existing, want, strings.Fields("stead --dry-run=server "+flags)...)
	}
	f("--namespace=new", "")
	f("--namespace=later --is-upgrade", "")
	f("--namespace=earlier --is-upgrade", "true")
	f("--namespace=earlier --is-upgrade --set-json networkPolicy.admit=[]", "")
}
