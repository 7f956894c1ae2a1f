package tunnel

import "strings"

// WebSocket is the only protocol whose frames a tunnel tracks (RFC 6455).
const WebSocket = "websocket"

// TCP is the protocol of a connection that was never HTTP. Its end may be the only sign that a message is complete. So the tunnel passes
// on only an orderly end that a side has sent. After any other end, it resets the connection. No client can request this name.
const TCP = "(tcp)"

// disallowed are the prefixes of protocols that clients may not switch to. By another version of HTTP a client could send requests
// whose keys no proxy checks. Stead's own protocols are for its processes.
var disallowed = [...]string{"h2", "http", "tls", "stead-"}

// HasUpgradeOption reports whether the values of a message's Connection fields have the option upgrade. Without it, its Upgrade
// fields have no meaning.
func HasUpgradeOption(connection []string) bool {
	for _, value := range connection {
		for option := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.Trim(option, " \t"), "upgrade") {
				return true
			}
		}
	}
	return false
}

// RequestedProtocols returns the protocols in the values of a request's Upgrade fields, in the client's order of preference. It
// leaves out malformed names, and protocols that clients may not switch to.
func RequestedProtocols(values ...string) (protocols []string) {
	for _, value := range values {
		for name := range strings.SplitSeq(value, ",") {
			if name = strings.Trim(name, " \t"); isProtocol(name) && !isDisallowed(name) {
				protocols = append(protocols, name)
			}
		}
	}
	return protocols
}

// SelectedProtocol returns the protocol to which a response with this Upgrade field switches. It returns an empty string if that is
// not exactly one of the requested protocols.
func SelectedProtocol(requested []string, response string) string {
	for _, protocol := range requested {
		if strings.EqualFold(protocol, response) {
			return response
		}
	}
	return ""
}

func isDisallowed(name string) bool {
	name = strings.ToLower(name)
	for _, prefix := range disallowed {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// isProtocol reports whether a name is a token, or two with a slash between them: the second is a version.
func isProtocol(name string) bool {
	name, version, versioned := strings.Cut(name, "/")
	return isToken(name) && (!versioned || isToken(version))
}

func isToken(text string) bool {
	for i := range len(text) {
		c := text[i]
		letterOrDigit := '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letterOrDigit && strings.IndexByte("!#$%&'*+-.^_`|~", c) < 0 {
			return false
		}
	}
	return len(text) > 0
}
