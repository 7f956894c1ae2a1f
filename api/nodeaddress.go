package api

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// The prefixes of a node's address. Without one, proxies use HTTP/1.1 with the node, and TLS if the cluster has it.
const (
	// SchemeH2C says that the node speaks HTTP/2 without an upgrade, as gRPC servers do.
	SchemeH2C = "h2c://"
	// SchemePlain says that the node has no TLS, even if the cluster has. Only an operator can register such a node, as a static one.
	SchemePlain = "http://"
	// SchemePlainH2C says both.
	SchemePlainH2C = "http+h2c://"
)

// SplitH2C returns a node's address without its prefix, and whether the node speaks HTTP/2.
func SplitH2C(address string) (hostPort string, h2c bool) {
	if hostPort, h2c = strings.CutPrefix(address, SchemeH2C); h2c {
		return hostPort, true
	}
	if hostPort, h2c = strings.CutPrefix(address, SchemePlainH2C); h2c {
		return hostPort, true
	}
	return strings.TrimPrefix(address, SchemePlain), false
}

// HostPort returns a node's address without its prefix.
func HostPort(address string) string {
	hostPort, _ := SplitH2C(address)
	return hostPort
}

// IsPlain reports whether a node's address says that it has no TLS.
func IsPlain(address string) bool {
	return strings.HasPrefix(address, SchemePlain) || strings.HasPrefix(address, SchemePlainH2C)
}

// NodeAddress returns an address with the prefixes that it has, and with those that are asked for.
func NodeAddress(address string, isH2C, isPlain bool) string {
	hostPort, hasH2C := SplitH2C(address)
	isH2C, isPlain = isH2C || hasH2C, isPlain || IsPlain(address)
	switch {
	case isH2C && isPlain:
		return SchemePlainH2C + hostPort
	case isH2C:
		return SchemeH2C + hostPort
	case isPlain:
		return SchemePlain + hostPort
	default:
		return hostPort
	}
}

// ValidateNodeAddress returns an error unless an address is valid for a node: host:port, as [ValidateAddress] requires, with or without a
// prefix.
func ValidateNodeAddress(address string) error {
	if len(address) > AddressMax {
		return fmt.Errorf("address %q is longer than %d bytes", Truncate(address), AddressMax)
	}
	return ValidateAddress(HostPort(address))
}

// ValidateAddress returns an error unless an address is host:port. The host is a DNS name or the IP address of a machine,
// without a zone; the port is 1 to 65535, without leading zeros.
func ValidateAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || len(address) > AddressMax {
		return fmt.Errorf("address %q is not host:port", Truncate(address))
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || number == 0 || port[0] == '0' {
		return fmt.Errorf("address %q has no port from 1 to 65535", Truncate(address))
	}
	if !validIP(host) && !validName(host) {
		return fmt.Errorf("address %q has a host that is neither a name nor an IP address", Truncate(address))
	}
	return nil
}

// IsLoopback reports whether an address, which is host:port, leads each machine to itself.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(HostPort(address))
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

func validIP(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Zone() == "" && !ip.IsUnspecified() && !ip.Is4In6()
}

// validName reports whether a host is a DNS name (RFC 1123; underscores are allowed, too). It rejects names whose last
// label consists of digits: they would be read as an IP address.
func validName(host string) bool {
	labels := strings.Split(host, ".")
	for _, label := range labels {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}
		for _, c := range []byte(label) {
			valid := c == '-' || c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
			if !valid {
				return false
			}
		}
	}
	return strings.Trim(labels[len(labels)-1], "0123456789") != ""
}
