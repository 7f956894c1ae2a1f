package servers

import (
	"log/slog"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/dataplane"
)

type proxyFlags struct {
	server          daemon.Flags
	config          dataplane.Config
	id              string
	onMove          string
	vips            []string
	file            string
	insecureClients bool
	trail           forwardingFlags
	clientTLS       clientTLSFlags
	seal            sealFlag
	refuseAlarms    *pflag.Flag // false differs from its default
}

// reloaded lists the flags that can change while the proxy runs.
var reloaded = []string{"log-level", "stop-timeout", "deadline", "stream-timeout", "long-running-timeout",
	"long-running-paths", "refuse-alarms", "idle-timeout", "drain-delay", "body-max", "head-max", "connections",
	"head-timeout", "conns-per-ip", "http2-streams", "rate-min", "client-tls-cert", "client-tls-key",
	"health-path", "error-pages", "access-log", "access-log-file", "access-log-sample", "access-log-keys"}

var proxyFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "id data-dir control listen admin-listen tls-dir config"},
	{Title: "Flags for TLS to clients", Names: "https-listen seal-key client-tls-cert client-tls-key insecure-clients"},
	daemon.SecurityFlagGroup,
	{Title: "Flags for other protocols than HTTP", Names: "tcp-listen tcp-key tcp-proxy-protocol"},
	{Title: "Flags for time limits", Names: "deadline stream-timeout long-running-paths long-running-timeout head-timeout idle-timeout tunnel-idle-timeout"},
	{Title: "Flags for other limits", Names: "body-max head-max connections conns-per-ip http2-streams rate-min"},
	{Title: "Flags for forwarding", Names: "keys on-move error-pages refuse-alarms mux no-io-uring request-id x-forwarded forwarded via"},
	{Title: "Flags for balancers and DNS in front", Names: "trusted-proxies proxy-protocol health-path advertise drain-delay"},
	{Title: "Flags for floating addresses", Names: "vip vip-interface vip-command"},
	{Title: "Flags for the sticky cookie", Names: "sticky-cookie sticky-domain sticky-max-age sticky-samesite sticky-secure"},
	{Title: "Flags for the access log and traces", Names: "access-log access-log-file access-log-sample access-log-keys traces trace-sample"},
}

const proxyLong = `Run a proxy. It forwards each request to the node that holds the state of its key.

--config names a file with settings, one per line: NAME = VALUE # COMMENT. The names are those of the flags. Put a value
in quotes if it contains " #". Flags and environment variables take precedence. GET /v1/config on the admin port shows
each setting, and where its value comes from.

SIGHUP reloads the file. These settings then apply at once: log-level, stop-timeout, drain-delay, deadline,
stream-timeout, head-timeout, idle-timeout, long-running-*, body-max, head-max, connections, conns-per-ip, rate-min,
http2-streams, refuse-alarms, health-path, error-pages, client-tls-* and access-log*. The others need a restart. SIGUSR2
is enough for that, unless the id or an address has changed.

SIGUSR2 replaces the process with a new one, which runs the current binary and takes over the sockets. No connection
is refused.

SIGTERM stops the proxy, which keeps accepting clients for --drain-delay. Idle connections then stay open for as long
again, but for at least 250 ms and at most 5 s. A request fails if it arrives just as its connection is closed.

--vip gives several proxies a floating address: one of them has it at a time, and another takes it when that one fails. It
needs --vip-interface, Linux, and the capabilities CAP_NET_ADMIN and CAP_NET_RAW. See stead help floating-addresses.`

// ProxyCommand returns stead proxy.
func ProxyCommand() *cobra.Command {
	f := proxyFlags{config: dataplane.NewConfig()}
	command := &cobra.Command{
		Use:   "proxy",
		Short: "Run a proxy",
		Long:  proxyLong,
		Args:  cobra.NoArgs,
		RunE:  func(command *cobra.Command, _ []string) error { return f.run(command) },
	}
	f.add(command)
	cli.GroupFlags(command, proxyFlagGroups...)
	return command
}

func (f *proxyFlags) add(command *cobra.Command) {
	f.server.Add(command)
	f.server.AddTokenFlag(command)
	flags, config := command.Flags(), &f.config
	flags.StringVar(&f.file, "config", "", "`file` with settings; SIGHUP reloads it")
	flags.StringVar(&f.id, "id", string(config.ID), "id of the proxy; by default a random one")
	flags.StringVar(&config.Listen, "listen", config.Listen, "`address` for clients")
	flags.StringVar(&config.Advertise, "advertise", config.Advertise, "`address` under which clients reach the proxy, if it is not --listen")
	flags.StringVar(&config.AdminListen, "admin-listen", config.AdminListen, "`address` of the admin port: health, metrics, ring and configuration")
	flags.StringVar(&config.DataDir, "data-dir", config.DataDir, "`directory` for the last rings and routes, with which the proxy can start without the control plane")
	cli.AddControlFlag(flags, &config.Control)
	flags.StringSliceVar(&config.KeyRules, "keys", nil, "key `rules` that the first service must have; with others the proxy exits, unless it has more services")
	cli.NameSetting(flags, "keys", "key")
	cli.AddAlias(flags, "keys", "key") // stored files of settings have it
	flags.BoolVar(&f.insecureClients, "insecure-clients", false, "listen for clients, but not on the admin port, on other addresses than loopback without TLS")
	flags.DurationVar(&config.Deadline, "deadline", config.Deadline, "time limit for a node to begin its response")
	flags.DurationVar(&config.HeadTimeout, "head-timeout", config.HeadTimeout, "time limit for a client to send the head of a request, from its first byte, or a TLS hello")
	flags.DurationVar(&config.StreamTimeout, "stream-timeout", config.StreamTimeout, "time without progress after which a body is aborted")
	flags.DurationVar(&config.LongRunningTimeout, "long-running-timeout", config.LongRunningTimeout, "replaces --deadline and --stream-timeout for gRPC calls, event streams, upgrades and --long-running-paths")
	flags.StringSliceVar(&config.LongRunningPaths, "long-running-paths", nil, "`paths` whose responses may be quiet for long, such as long polls; /users/*/events includes everything below it")
	flags.StringVar(&config.HealthPath, "health-path", config.HealthPath, "`path` at which the clients' port says whether the proxy is ready, for balancers that can check only this port, such as /readyz; it is no longer forwarded to nodes. By default there is none")
	flags.BoolVar(&config.RefuseAlarms, "refuse-alarms", config.RefuseAlarms, "true: clients can use no alarms, below /.stead/; false: they can use those of any key. By default they can use only those of the key-value store")
	f.refuseAlarms = flags.Lookup("refuse-alarms")
	flags.StringVar(&config.ErrorPages, "error-pages", "", "`directory` with 404.html, 503.html and so on, for browsers whose request Stead refuses; builtin: only the built-in pages. By default all clients get JSON")
	flags.DurationVar(&config.IdleTimeout, "idle-timeout", config.IdleTimeout, "time without a request after which a client's connection is closed")
	flags.StringVar(&f.onMove, "on-move", string(config.OnMove), "what to do with WebSockets, event streams, gRPC streams and TCP connections whose slot moves: close or hold")
	cli.CompleteWords(command, "on-move", string(dataplane.OnMoveClose), string(dataplane.OnMoveHold))
	flags.DurationVar(&config.TunnelIdle, "tunnel-idle-timeout", config.TunnelIdle, "time without data in either direction after which a WebSocket or TCP connection is closed")
	flags.DurationVar(&config.DrainDelay, "drain-delay", config.DrainDelay, "how long to accept connections after a stop has begun; with DNS, use twice the --dns-ttl")
	flags.StringVar(&config.Mux, "mux", config.Mux, "auto: requests share connections to nodes that support stead-mux; off: never")
	flags.BoolVar(&config.NoIOUring, "no-io-uring", config.NoIOUring, "make a system call for each read and write, as where the kernel forbids io_uring")
	flags.Int64Var(&config.BodyMax, "body-max", config.BodyMax, "maximum length of a request body, or of one message of a gRPC call, in bytes")
	flags.IntVar(&config.HeadMax, "head-max", config.HeadMax, "maximum length of the headers of a request or response in bytes, with the first line; also of a TLS hello at --tcp-listen")
	flags.IntVar(&config.Connections, "connections", config.Connections, "maximum number of client connections")
	flags.IntVar(&config.HTTP2Streams, "http2-streams", config.HTTP2Streams, "maximum number of concurrent requests on a client's HTTP/2 connection")
	flags.StringSliceVar(&f.vips, "vip", nil, "floating `addresses` with the prefix length of their subnet, such as 10.0.0.100/24; one of the proxies with the same --vip has each")
	flags.StringVar(&config.FloatingInterface, "vip-interface", "", "network `interface` for --vip, such as eth0")
	flags.StringVar(&config.FloatingCommand, "vip-command", "", "`program` that tells a cloud where a floating address is; it is run as PROGRAM gained|lost ADDRESS INTERFACE")
	flags.StringVar(&config.HTTPSListen, "https-listen", "", "`address` for clients with TLS; --listen then has plain HTTP, and redirects the hosts that have a certificate")
	addTCPFlags(command, &config.TCP)
	f.seal.add(flags)
	f.clientTLS.add(command)
	f.trail.add(command, config)
	addStickyFlags(command, &config.StickyCookie)
	flags.IntVar(&config.ConnectionsPerAddress, "conns-per-ip", config.ConnectionsPerAddress, "maximum number of connections per IPv4 address or IPv6 /64 network; 0: no limit")
	flags.IntVar(&config.RateMin, "rate-min", config.RateMin, "bytes per second that a body needs on average after twice --stream-timeout, or it is aborted; 0: no limit")
	for _, name := range reloaded {
		cli.Note(flags.Lookup(name), reloadNote, "yes")
	}
}

func addTCPFlags(command *cobra.Command, config *dataplane.TCPConfig) {
	flags := command.Flags()
	flags.StringVar(&config.Listen, "tcp-listen", "", "`address` whose connections go to nodes unchanged, whatever their protocol; it needs --tcp-key, and a cluster with --state none")
	flags.StringVar(&config.Key, "tcp-key", "", "key of a connection at --tcp-listen. sni: the server name of TLS, by the cluster's rules for hosts; client-ip: the client's address")
	cli.CompleteWords(command, "tcp-key", dataplane.TCPKeyServerName, dataplane.TCPKeyClientIP)
	flags.StringVar(&config.ProxyProtocol, "tcp-proxy-protocol", config.ProxyProtocol, "PROXY header that tells a node who the client at --tcp-listen is: off, v1 or v2")
	cli.CompleteWords(command, "tcp-proxy-protocol", dataplane.ProxyProtocolOff, dataplane.ProxyProtocolV1, dataplane.ProxyProtocolV2)
}

// settings returns the configuration in the flags, without the content of files that they name.
func (f *proxyFlags) settings() dataplane.Config {
	config := f.config
	config.ID, config.OnMove = api.ProxyID(f.id), dataplane.TunnelMovePolicy(f.onMove)
	config.StickyCookie.SameSite = strings.ToLower(config.StickyCookie.SameSite) // in the header it is "Lax"
	config.AllowAlarms = f.refuseAlarms.Changed && !config.RefuseAlarms
	return config
}

// check returns an error if flags are invalid or contradict each other.
func (f *proxyFlags) check() error {
	if f.config.DrainDelay >= f.server.StopTimeout {
		return exit.Usage("--drain-delay %v must be shorter than --stop-timeout %v, which includes it", f.config.DrainDelay, f.server.StopTimeout)
	}
	if err := new(slog.Level).UnmarshalText([]byte(f.server.LogLevel)); err != nil {
		return exit.Usage(daemon.LevelUsage, f.server.LogLevel)
	}
	hasPortWithoutTLS := f.config.HTTPSListen != "" || f.config.TCP.Listen != ""
	return f.clientTLS.check(f.insecureClients && !hasPortWithoutTLS)
}

func (f *proxyFlags) complete(command *cobra.Command) (config dataplane.Config, err error) {
	config = f.settings()
	if err = f.check(); err != nil {
		return config, err
	}
	if config.FloatingAddresses, err = parseFloating(f.vips); err != nil {
		return config, err
	}
	if config.Logger, err = f.server.Logger(command); err != nil {
		return config, err
	}
	if config.Security, err = f.server.Security(config.Logger, transport.Identity{Role: transport.RoleProxy, Name: f.id}, config.DataDir); err != nil {
		return config, err
	}
	f.server.KeepRenewed(config.Security, config.Control, config.DataDir)
	if err = f.trail.complete(&config); err != nil {
		return config, err
	}
	if err = f.clientTLS.load(config.Logger); err != nil {
		return config, err
	}
	if config.SealKey, err = f.seal.read(); err != nil {
		return config, err
	}
	config.SecurityClients = transport.Security{Insecure: f.server.Insecure || f.insecureClients, Certificate: f.clientTLS.loaded}
	config.Token, err = cli.ReadToken(f.server.TokenFile, config.Logger)
	return config, err
}
