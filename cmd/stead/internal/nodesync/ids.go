package nodesync

import (
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/stead-io/stead/api"
)

// Every version must make the same id for a server, or an upgrade would move its slots.

// idMax is the maximum length of an api.NodeID.
const idMax = 64

// idOfName returns the id for a name in DNS or Kubernetes. It is the name itself, if that is a valid id.
func idOfName(name string) api.NodeID {
	if id := api.NodeID(shorten(name, idMax)); id.Validate() == nil {
		return id
	}
	return api.NodeID("server-" + digest(name))
}

// idOfAddress returns the id of a server without a name, such as 10.0.0.1-8080.
func idOfAddress(address string) api.NodeID {
	host, port, _ := net.SplitHostPort(api.HostPort(address)) // the caller has validated it
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		host = "ip6-" + strings.ReplaceAll(ip.String(), ":", "-")
	}
	return idOfName(strings.ToLower(host) + "-" + port)
}

// shorten replaces the end of a text that is too long by a digest of the whole.
func shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	end := "-" + digest(text)
	return strings.ToValidUTF8(text[:limit-len(end)], "") + end
}

func digest(text string) string { return fmt.Sprintf("%.6x", sha256.Sum256([]byte(text))) }
