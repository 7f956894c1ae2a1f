package dataplane

import (
	"net/netip"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/floating/netif"
	"github.com/stead-io/stead/dataplane/internal/ports"
)

// AccessLogFormat says how the access log writes a request.
type AccessLogFormat = accesslog.Format

// Values for Config.AccessLog.
const (
	AccessLogJSON     = accesslog.JSON
	AccessLogCombined = accesslog.Combined
	AccessLogOff      = accesslog.Off
)

// TCPConfig configures the port for clients of other protocols than HTTP.
type TCPConfig = ports.TCPConfig

// Values for Config.TCP.
const (
	TCPKeyServerName = ports.TCPKeyServerName
	TCPKeyClientIP   = ports.TCPKeyClientIP
	ProxyProtocolOff = ports.ProxyProtocolOff
	ProxyProtocolV1  = ports.ProxyProtocolV1
	ProxyProtocolV2  = ports.ProxyProtocolV2
)

// CheckFloatingAddress returns an error if an address cannot float between proxies.
func CheckFloatingAddress(address netip.Prefix) error { return netif.CheckAddress(address) }
