package reaper

// SocketsDescriptor is open if the sandbox has a network of its own. There the sidecar asks for sockets of that network, which it cannot
// enter. A request has three bytes: the domain, type and protocol of a socket, or one of the commands below. The reply is an errno in one
// byte, and with 0 the descriptor.
const SocketsDescriptor = 7

// Commands in place of a domain.
const (
	// AskPortSetting asks for the path of the network's sysctl ip_unprivileged_port_start.
	AskPortSetting = 254
	// NetworkIsReady lets the program start. It has no reply.
	NetworkIsReady = 255
)

// RequestSize is the bytes of a request at SocketsDescriptor.
const RequestSize = 3
