package dataplane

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
// mode none. The connections are tunnels. Config.HeadMax and Config.HeadTimeout limit a TLS hello.
type TCPConfig struct {
	// Listen is host:port; port 0 chooses a free one. Empty: there is no such port.
	Listen string
	// Key is TCPKeyServerName or TCPKeyClientIP.
	Key string
	// ProxyProtocol is the version of the PROXY header that tells a node who the client is. ProxyProtocolOff or empty: nodes get none.
	ProxyProtocol string
}

func (c TCPConfig) validate() error {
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
