package dev

import (
	"fmt"
	"io"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// Print prints the addresses of all processes, and commands to try.
func Print(out io.Writer, summary Summary, settings api.Settings, asJSON bool, program string) error {
	if asJSON {
		return output.WriteJSON(out, summary)
	}
	if err := tableOf(summary).Write(out); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "\n%s\nCtrl-C stops the cluster.\n", nextSteps(summary, settings, program))
	return err
}

func tableOf(summary Summary) *output.Table {
	t := &output.Table{Header: []string{"ROLE", "ID", "ADDRESS", "PID"}}
	for _, proxy := range summary.Proxies {
		t.Add("proxy", proxy.ID, proxy.URL, proxy.PID)
	}
	for _, member := range summary.Control {
		t.Add("control", member.ID, member.API, member.PID)
	}
	for _, node := range summary.Nodes {
		t.Add("node", node.ID, node.Address, node.PID)
	}
	for _, node := range summary.Nodes {
		if node.Service != nil {
			t.Add("service", node.ID, node.Service.Address, node.Service.PID)
		}
	}
	return t
}

// nextSteps are lines to paste into a shell: they send requests for the same key through the first and the last proxy, and list the
// nodes.
func nextSteps(summary Summary, settings api.Settings, program string) string {
	keys := settings.Keys
	if len(summary.Nodes) == 0 && settings.State == api.StateNone {
		return ownServerHints(summary, keys, program)
	}
	var hints strings.Builder
	switch proxies := summary.Proxies; {
	case len(proxies) == 0 || len(keys) == 0 || len(summary.Nodes) == 0:
	case summary.IsPerKey:
	case summary.IsSDK || summary.Nodes[0].Service != nil:
		hints.WriteString(requestHints(proxies, keys))
	default:
		fmt.Fprintf(&hints, "curl -X PUT -d hello %s/kv/greeting\n", proxies[0].URL)
		fmt.Fprintf(&hints, "curl %s/kv/greeting\n", proxies[len(proxies)-1].URL)
	}
	fmt.Fprintf(&hints, "export STEAD_CONTROL=%s\n%s nodes\n", summary.Members(), program)
	if summary.IsPerKey && len(summary.Proxies) > 0 && len(keys) > 0 {
		if rule, err := api.ParseKeyRule(keys[0]); err == nil {
			fmt.Fprintf(&hints, "%s keys create acme\n%s\n", program, CurlLine(rule, summary.Proxies[0].URL, "acme"))
		}
	}
	return hints.String()
}

// ownServerHints are the hints of a cluster of state none without nodes: they register the user's server, and send it a request
// through each of two proxies.
func ownServerHints(summary Summary, keys []string, program string) string {
	var hints strings.Builder
	server := nodeadvice.Example
	fmt.Fprintf(&hints, "# Register your server. Put in its address, and a path that returns 2xx:\n%s\n",
		nodeadvice.RegisterStatic(summary.Control[0].API, server, "/"))
	fmt.Fprintf(&hints, "export STEAD_CONTROL=%s\n%s nodes wait %s\n", summary.Members(), program, server.ID)
	hints.WriteString(requestHints(summary.Proxies, keys))
	return hints.String()
}

// requestHints send requests for the same key through the first and the last proxy.
func requestHints(proxies []Proxy, keys []string) string {
	if len(proxies) == 0 || len(keys) == 0 {
		return ""
	}
	rule, err := api.ParseKeyRule(keys[0])
	if err != nil {
		return ""
	}
	first := CurlLine(rule, proxies[0].URL, "acme")
	last := CurlLine(rule, proxies[len(proxies)-1].URL, "acme", "-i", "-H", api.HeaderShow+": node")
	return first + "\n" + last + "\n"
}
