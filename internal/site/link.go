package site

import (
	"cmp"
	"net"
	"strings"

	"github.com/stead-io/stead/api"
)

// Entrance is how visitors reach the proxies. [Link] chooses one for each host.
type Entrance struct {
	Scheme  string // http or https; empty: it is not known
	Address string // host:port of a proxy; empty: a load balancer has the scheme's usual port
}

// URL returns the link to a key's first page, or "" if there is none. listed is a host that belongs to the key, or empty.
// Without one, the link follows the first rule for hosts that yields the key, or else the first for paths or queries.
func URL(settings api.Settings, key []byte, listed string, entrance Entrance) string {
	proxy, port, _ := net.SplitHostPort(entrance.Address) // both stay empty without an address
	host, target := cmp.Or(listed, hostByRules(settings, key)), "/"
	if !isHostName(host) {
		host, target = proxy, targetByRules(settings, key)
	}
	isUsable := isHostName(host) || net.ParseIP(host) != nil
	if !isUsable || target == "" || entrance.Scheme == "" {
		return ""
	}
	usual := map[string]string{"http": "80", "https": "443"}[entrance.Scheme]
	authority := strings.TrimSuffix(net.JoinHostPort(host, cmp.Or(port, usual)), ":"+usual)
	return entrance.Scheme + "://" + authority + target
}

// isHostName reports whether a browser takes a text for a host, and for no other part of a URL.
func isHostName(text string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	return text != "" && strings.Trim(text, allowed) == ""
}

// targetByRules returns the path and query of a link that has the key, or "".
func targetByRules(settings api.Settings, key []byte) string {
	rules, _ := api.ParseKeyRules(settings.Keys) // the control plane has checked them
	isDots := string(key) == "." || string(key) == ".."
	for _, rule := range rules {
		isInPath := rule.Source == api.KeyFromPath && !isDots // browsers remove such segments
		isInLink := isInPath || rule.Source == api.KeyFromQuery
		if !isInLink || !yields(rule, key) {
			continue
		}
		target, _, _ := Place(rule, key)
		if rule.Subtree {
			return strings.TrimSuffix(target, "/") + "/" // so that the page's relative links keep the key
		}
		return target
	}
	return ""
}
