package start

import (
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/dev"
	"github.com/stead-io/stead/internal/nodeadvice"
)

// devHints are lines to paste into a shell: they send requests for the same key through the first and the last proxy, and list the
// nodes.
func devHints(summary dev.Summary, settings api.Settings, program string) string {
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
	fmt.Fprintf(&hints, "export STEAD_CONTROL=%s\n%s nodes\n", membersOf(summary), program)
	if summary.IsPerKey && len(summary.Proxies) > 0 && len(keys) > 0 {
		if rule, err := api.ParseKeyRule(keys[0]); err == nil {
			fmt.Fprintf(&hints, "%s keys create acme\n%s\n", program, dev.CurlLine(rule, summary.Proxies[0].URL, "acme"))
		}
	}
	return hints.String()
}

// ownServerHints are the hints of a cluster of state none without nodes: they register the user's server, and send it a request
// through each of two proxies.
func ownServerHints(summary dev.Summary, keys []string, program string) string {
	var hints strings.Builder
	server := nodeadvice.Example
	fmt.Fprintf(&hints, "# Register your server. Put in its address, and a path that returns 2xx:\n%s\n",
		nodeadvice.RegisterStatic(summary.Control[0].API, server, "/"))
	fmt.Fprintf(&hints, "export STEAD_CONTROL=%s\n%s nodes wait %s\n", membersOf(summary), program, server.ID)
	hints.WriteString(requestHints(summary.Proxies, keys))
	return hints.String()
}

// requestHints send requests for the same key through the first and the last proxy.
func requestHints(proxies []dev.Proxy, keys []string) string {
	if len(proxies) == 0 || len(keys) == 0 {
		return ""
	}
	rule, err := api.ParseKeyRule(keys[0])
	if err != nil {
		return ""
	}
	first := dev.CurlLine(rule, proxies[0].URL, "acme")
	last := dev.CurlLine(rule, proxies[len(proxies)-1].URL, "acme", "-i", "-H", api.HeaderShow+": node")
	return first + "\n" + last + "\n"
}
