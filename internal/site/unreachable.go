package site

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// Limits of a name in DNS, in bytes (RFC 1035, section 2.3.4).
const (
	labelLengthMax = 63
	hostLengthMax  = 253
)

// HostByRules returns the host name from which a cluster's rules take a key, or "". Unlike a Host header, the name is valid in DNS.
func HostByRules(settings api.Settings, key []byte) string {
	host := hostByRules(settings, key)
	if len(host) > hostLengthMax || slices.ContainsFunc(strings.Split(host, "."), isBadLabel) {
		return ""
	}
	return host
}

// isBadLabel reports whether a part of a name is too long, has a hyphen at an end (RFC 1123, section 2.1), or looks like that of a
// service's record, such as _dmarc.
func isBadLabel(label string) bool {
	return len(label) > labelLengthMax || strings.Trim(label, "-") != label || strings.HasPrefix(label, "_")
}

// WhyUnreachable says why no client can reach a key by a cluster's rules, and what to do. It returns "" if one can. Listed hosts do not
// count.
func WhyUnreachable(settings api.Settings, key []byte) string {
	if HostByRules(settings, key) != "" || CanReach(withoutHostRules(settings), key) {
		return ""
	}
	remedy := "choose another name"
	if lower := strings.ToLower(string(key)); HostByRules(settings, []byte(lower)) != "" {
		remedy = fmt.Sprintf("host names become lower case, so use %q", lower)
	} else if len(hostRules(settings)) > 0 {
		remedy = fmt.Sprintf("choose a name of up to %d letters a-z and digits, with - or _ only between them", labelLengthMax)
	}
	return fmt.Sprintf("no key rule (%s) can produce the key %q, so clients cannot reach it; %s",
		strings.Join(settings.Keys, ", "), api.Truncate(string(key)), remedy)
}

func withoutHostRules(settings api.Settings) api.Settings {
	settings.Keys = slices.DeleteFunc(slices.Clone(settings.Keys), func(text string) bool {
		return len(hostRules(api.Settings{Keys: []string{text}})) > 0
	})
	return settings
}
