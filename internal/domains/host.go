// Package domains has what members and proxies share about listed hosts: their spelling, and the sealing of their certificates.
//
// The way of a host: controlplane/internal/httpapi checks it, and internal/control/fsm puts it into the table (domains.go in both). The response to
// a proxy's beat names the table's revision. dataplane/internal/hosttable fetches and saves the changes, and package forward beside it routes by
// them. Then controlplane/internal/issuer orders a certificate, which takes the same way.
//
// The hosts are not a part of the ring, because every node and every client would then have to load them.
package domains

import (
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/idna"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/shardkey"
)

const (
	// HostMax is the maximum length of a host in bytes (RFC 1035).
	HostMax = 253
	// typedMax is that of the text around it.
	typedMax = 2048
)

// authorityOf finds the host and port of a URL, whose other parts may be missing or malformed.
var authorityOf = regexp.MustCompile(`^(?:[A-Za-z]+://)?([^/?#]*)`)

// browsers converts names as browsers do (UTS #46, not transitional): "ß" does not become "ss", and "ab--c" is a label.
var browsers = idna.New(idna.MapForLookup(), idna.BidiRule(), idna.CheckHyphens(false), idna.Transitional(false))

// ParseHost returns a host as the table has it: in lower case and ASCII, without a final dot. It accepts a URL, and a wildcard.
func ParseHost(typed string) (string, *api.Problem) {
	refuse := func(why string) (string, *api.Problem) {
		return "", api.NewProblem(api.CodeInvalid, "%q is not a host: %s", api.Truncate(typed), why).InField("host")
	}
	parsed, err := url.Parse("//" + authorityOf.FindStringSubmatch(strings.TrimSpace(typed))[1])
	if err != nil || len(typed) > typedMax || parsed.Hostname() == "" || !utf8.ValidString(parsed.Host) {
		return refuse("write it like shop.example.com")
	}
	if parsed.User != nil { // without the text, which may have a password
		return "", api.NewProblem(api.CodeInvalid, "a host has no @: write it like shop.example.com").InField("host")
	}
	name, isWildcard := strings.CutPrefix(parsed.Hostname(), "*.")
	if _, err := netip.ParseAddr(name); err == nil {
		return refuse("it is an IP address")
	}
	if name, err = browsers.ToASCII(name); err != nil {
		return refuse(`a name has letters, digits, "-" and dots, and a wildcard begins with "*."`)
	}
	name = strings.TrimSuffix(name, ".")
	labels := strings.Split(name, ".")
	for _, label := range labels {
		if label == "" || len(label) > 63 || strings.Trim(label, "-") != label {
			return refuse(`each part between dots has 1 to 63 bytes, and no "-" at an end`)
		}
	}
	if isWildcard {
		name = "*." + name
	}
	switch {
	case len(name) > HostMax:
		return refuse("it has more than 253 bytes")
	case !strings.Contains(name, "."):
		return refuse("it has no dot")
	case strings.Trim(labels[len(labels)-1], "0123456789") == "":
		return refuse("it ends in a number")
	}
	return name, nil
}

// ParseTarget is ParseHost for the target of a redirect. It refuses the parts of a URL that a redirect would ignore.
func ParseTarget(typed string) (string, *api.Problem) {
	host, problem := ParseHost(typed)
	if problem != nil {
		return "", problem.InField("redirect")
	}
	typed = strings.TrimSuffix(strings.TrimSpace(typed), "/")
	if match := authorityOf.FindStringSubmatch(typed); match[0] != typed || strings.Contains(match[1], ":") {
		return "", api.NewProblem(api.CodeInvalid, "write only the host, %s: a redirect keeps the request's port, path and query", host).InField("redirect")
	}
	return host, nil
}

// IsWildcard reports whether a host stands for all names with one label in place of its "*".
func IsWildcard(host string) bool { return strings.HasPrefix(host, "*.") }

// WildcardAbove returns the wildcard that covers a host. For a wildcard, that is itself.
func WildcardAbove(host string) string {
	_, parent, _ := strings.Cut(host, ".")
	return "*." + parent
}

// KeyByRules returns the encoded key that the rules find in a host's name, or "". For a wildcard, it is the key of one of its hosts.
func KeyByRules(rules []api.KeyRule, host string) string {
	request := shardkey.Request{Target: []byte("/"), Headers: shardkey.HeaderList{{"Host", strings.Replace(host, "*", "any-name", 1)}}}
	for i, rule := range rules {
		if key, _, err := shardkey.Extract(rules[i:i+1], &request); rule.Source == api.KeyFromHost && err == nil {
			return api.EncodeKey(key)
		}
	}
	return ""
}
