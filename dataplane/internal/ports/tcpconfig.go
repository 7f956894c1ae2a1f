package ports

import (
	"errors"
	"fmt"
	"net"

	"github.com/stead-io/stead/api"
)

// Values of TCPConfig.Key.
const (
	// TCPKeyServerName takes the key from the server name in a TLS client's hello, by the cluster's rules for hosts.
	TCPKeyServerName = "sni"
	// TCPKeyClientIP makes the client's IP address the key.
	TCPKeyClientIP = "client-ip"
)

// Values of TCPConfig.ProxyProtocol.
const (
	ProxyProtocolOff = "off"
	ProxyProtocolV1  = "v1"
	ProxyProtocolV2  = "v2"
)

// TCPConfig configures a port whose connections the proxy passes to nodes unchanged, whatever their protocol. The cluster must have the
// mode none. The connections are tunnels. --head-max and --head-timeout limit a TLS hello.
//
//   - With several services, a connection goes where a request for its server name and the path / would. With TCPKeyClientIP it has no
//     name. Only the service that gets it must have the mode none.
//   - With TCPKeyServerName, the hosts of stead domains apply too. If a hello has no name, or the name has no key, the cluster's no-key
//     decides. With reject, the client gets the alert unrecognized_name. With sticky, its address is the key.
//   - TCPKeyClientIP also suits STARTTLS, and servers that speak first. With it, an address other than loopback needs --insecure-clients.
//   - If a node refuses connections, the client waits for up to 3 s for that node or the slot's next one. In a cluster of caches, it gets
//     another node at once.
//   - Each side can close its direction, and go on reading. If one side resets the connection, the proxy resets the other side. If the
//     proxy itself ends a connection, it resets both, except a side that has already got the other one's end.
//   - A connection counts towards --connections and --conns-per-ip. A proxy that stops, or is replaced by SIGUSR2,
//     keeps it for up to --stop-timeout.
//   - Health checks have no PROXY header.
//   - The access log has a line for each connection when it ends, which says why the proxy has refused or ended it. The metrics
//     stead_proxy_tcp_* count connections and bytes.
//   - The members' DNS and the targets for Prometheus take a proxy's host from --listen. If that stays on loopback, name the
//     machine's address in --advertise.
type TCPConfig struct {
	// Listen is host:port; port 0 chooses a free one. Empty: there is no such port.
	Listen string
	// Key is TCPKeyServerName or TCPKeyClientIP.
	Key string
	// ProxyProtocol is the version of the PROXY header that tells a node who the client is. ProxyProtocolOff or empty: nodes get none.
	ProxyProtocol string
}

// Validate returns the first error in the configuration.
func (c TCPConfig) Validate() error {
	sendsHeader := c.ProxyProtocol != "" && c.ProxyProtocol != ProxyProtocolOff
	if c.Listen == "" {
		if c.Key != "" || sendsHeader {
			return errors.New("--tcp-key and --tcp-proxy-protocol need --tcp-listen")
		}
		return nil
	}
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		return fmt.Errorf("cannot listen on %q: it is not host:port", c.Listen)
	}
	if c.Key != TCPKeyServerName && c.Key != TCPKeyClientIP {
		return fmt.Errorf("--tcp-listen needs --tcp-key %s (the server name of TLS) or --tcp-key %s, not %q", TCPKeyServerName, TCPKeyClientIP, api.Truncate(c.Key))
	}
	if sendsHeader && c.ProxyProtocol != ProxyProtocolV1 && c.ProxyProtocol != ProxyProtocolV2 {
		return fmt.Errorf("--tcp-proxy-protocol must be %s, %s or %s, not %q", ProxyProtocolOff, ProxyProtocolV1, ProxyProtocolV2, api.Truncate(c.ProxyProtocol))
	}
	return nil
}
