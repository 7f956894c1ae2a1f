package dataplane

import (
	"net/netip"

	"github.com/stead-io/stead/dataplane/internal/accesslog"
	"github.com/stead-io/stead/dataplane/internal/errorpages"
	"github.com/stead-io/stead/dataplane/internal/floating/netif"
	"github.com/stead-io/stead/dataplane/internal/forward"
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

// ForwardingConfig configures the headers about clients, proxies and request ids.
type ForwardingConfig = forward.ForwardingConfig

// StickyCookie configures the cookie with the key of a client that sent none.
type StickyCookie = forward.StickyCookie

// Values for Config.StickyCookie.
const (
	SameSiteLax    = forward.SameSiteLax
	SameSiteStrict = forward.SameSiteStrict
	SameSiteNone   = forward.SameSiteNone
	SecureAuto     = forward.SecureAuto
	SecureAlways   = forward.SecureAlways
	SecureNever    = forward.SecureNever
)

// TunnelMovePolicy is what happens to a tunnel, an event stream or a gRPC call when its slot moves to another node.
type TunnelMovePolicy = forward.TunnelMovePolicy

// Values for Config.OnMove.
const (
	OnMoveClose = forward.OnMoveClose
	OnMoveHold  = forward.OnMoveHold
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

// ErrorPagesBuiltin is the value of Config.ErrorPages for only the built-in pages.
const ErrorPagesBuiltin = errorpages.Builtin
