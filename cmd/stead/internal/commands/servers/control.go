package servers

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/access"
)

type controlFlags struct {
	server    daemon.Flags
	config    controlplane.Config
	nodeCIDRs []string
	state     cli.StateFlags
	noKey     string
	dnsMode   string
	dnsOpen   bool
	slots     cli.SlotsFlag
	hookKey   string
	acme      acmeFlags
}

var controlFlagGroups = []cli.FlagGroup{
	{Title: "Usual flags", Names: "name data-dir listen raft-listen join expect tls-dir"},
	{Title: "Settings of a new cluster", Names: "keys no-key sessions state cache replicas slots groups service min-in-sync on-last-copy"},
	daemon.SecurityFlagGroup,
	{Title: "Flags for the network", Names: "advertise raft-advertise node-cidr member-round-trip"},
	{Title: "Flags for nodes and members that join or fail", Names: "plan-delay replace-after replace-last-after evict-share evict-window member-dead-after"},
	{Title: "Flags for certificates of hosts", Names: "seal-key acme-email acme-url acme-ca acme-dns"},
	{Title: "Flags for DNS", Names: "dns-listen dns-advertise dns-zone dns-mode dns-ttl insecure-dns"},
	{Title: "Flags for snapshots and webhooks", Names: "snapshot-dir snapshot-every snapshot-keep webhook webhook-key-file"},
	{Title: "Flags for the Raft log", Names: "raft-snapshot-interval raft-snapshot-threshold raft-trailing-logs"},
}

// ControlCommand returns stead control.
func ControlCommand() *cobra.Command {
	f := controlFlags{config: controlplane.NewConfig()}
	f.slots.Bits = f.config.Settings.SlotBits
	command := &cobra.Command{
		Use:   "control",
		Short: "Run a member of the control plane",
		Long: `Run a member of the control plane. Start all members of a new cluster with the same --join, --expect and
settings. A member that has data finds the others without these flags.

The settings are for a new cluster; an existing one keeps its own. They are: --service, --state, --cache, --keys,
--no-key, --sessions, --slots, --groups, --replicas, --min-in-sync and --on-last-copy.`,
		Example: `  stead control --name c1 --data-dir /var/lib/stead
  stead control --name c1 --data-dir c1 --listen 10.0.0.1:7400 --raft-listen 10.0.0.1:7401 \
    --join 10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400 --expect 3 \
    --tls-cert pki/member-c1.pem --tls-key pki/member-c1-key.pem --tls-ca pki/ca.pem`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			config, err := f.complete(command)
			if err != nil {
				return err
			}
			f.server.Final = controlplane.ErrRecovered
			return daemon.Serve(command, &f.server, config, controlplane.Open)
		},
	}
	f.add(command)
	command.AddCommand(recoverCommand())
	cli.GroupFlags(command, controlFlagGroups...)
	return command
}

func (f *controlFlags) add(command *cobra.Command) {
	f.server.Add(command)
	flags, config := command.Flags(), &f.config
	flags.StringVar(&config.Name, "name", config.Name, "name of the member")
	flags.StringVar(&config.Listen, "listen", config.Listen, "`address` of the control API")
	flags.StringVar(&config.Advertise, "advertise", config.Advertise, "`address` under which others reach the control API, if it is not --listen")
	flags.StringVar(&config.RaftListen, "raft-listen", config.RaftListen, "`address` for Raft")
	flags.StringVar(&config.RaftAdvertise, "raft-advertise", config.RaftAdvertise, "`address` under which other members reach Raft, if it is not --raft-listen. If that has no host, it is the host of the control API")
	flags.StringVar(&config.DataDir, "data-dir", config.DataDir, "`directory` for the Raft log and its snapshots")
	flags.StringSliceVar(&config.Join, "join", config.Join, "control API `addresses` of all members")
	flags.IntVar(&config.Expect, "expect", config.Expect, "number of members that a new cluster begins with; they wait for each other")
	flags.StringVar(&config.Settings.Service, "service", config.Settings.Service, "`name` of the cluster's first service")
	f.state.Add(command)
	flags.StringSliceVar(&config.Settings.Keys, "keys", config.Settings.Keys, "key `rules`: where a request has its key, tried in order")
	flags.StringVar(&f.noKey, "no-key", string(config.Settings.NoKey), "what to do with requests without a key: reject, any (send to any node), new (generate a key) or sticky (also store it in a cookie)")
	flags.Var(&f.slots, "slots", "number of slots, a power of two from 256 to 65536; with --groups, by default the fewest that suffice")
	flags.StringSliceVar(&f.nodeCIDRs, "node-cidr", nil, "`networks` in which the addresses of nodes must be; by default all are allowed")
	flags.Float64Var(&config.EvictShare, "evict-share", config.EvictShare, "maximum share of nodes whose slots are moved because they are down, within --evict-window")
	flags.DurationVar(&config.EvictWindow, "evict-window", config.EvictWindow, "time for --evict-share")
	flags.DurationVar(&config.ReplaceAfter, "replace-after", config.ReplaceAfter, "time after which the slots of a node that is down are copied to others; with --state none, after which others keep the slots that it has lent")
	flags.DurationVar(&config.ReplaceLastAfter, "replace-last-after", config.ReplaceLastAfter, "time after which the slots of a node that is down are copied to others, if some have only one copy left; 0: as --replace-after")
	flags.DurationVar(&config.PlanDelay, "plan-delay", config.PlanDelay, "time after a node was added or removed before slots move, so that several such changes are planned together; a node that was silent gets its slots back after ten times as long")
	f.addDNS(command)
	f.acme.add(flags, &config.ACME)
	flags.StringVar(&config.SnapshotDir, "snapshot-dir", config.SnapshotDir, "`directory` to which this member saves snapshots of the control plane; by default it saves none")
	flags.DurationVar(&config.SnapshotEvery, "snapshot-every", config.SnapshotEvery, "time between two snapshots in --snapshot-dir, if anything has changed")
	flags.IntVar(&config.SnapshotKeep, "snapshot-keep", config.SnapshotKeep, "number of snapshots to keep in --snapshot-dir")
	flags.StringArrayVar(&config.Webhooks, "webhook", nil, "`URL` to which changes are posted, up to 8; use the same ones on all members")
	flags.StringVar(&f.hookKey, "webhook-key-file", "", "`file` with the key for signing webhook requests")
	f.addMembership(command)
	flags.StringVar(&f.server.TokenFile, "token-file", "", "`file` with the tokens that are accepted, one per line: ROLE NAME TOKEN")
	cli.CompleteWords(command, "no-key", string(api.NoKeyReject), string(api.NoKeyAny), string(api.NoKeyNew), string(api.NoKeySticky))
}

func (f *controlFlags) addDNS(command *cobra.Command) {
	flags, config := command.Flags(), &f.config.DNS
	flags.StringVar(&config.Listen, "dns-listen", config.Listen, "`address` of the DNS server for the addresses of proxies, UDP and TCP; by default there is none")
	flags.StringVar(&config.Advertise, "dns-advertise", "", "`host` at which resolvers reach --dns-listen, such as the public address behind NAT")
	flags.StringVar(&config.Zone, "dns-zone", config.Zone, "`name` for which DNS returns the proxies")
	flags.StringVar(&f.dnsMode, "dns-mode", string(config.Mode), "which proxies DNS returns: healthy or all")
	flags.DurationVar(&config.TTL, "dns-ttl", config.TTL, "how long resolvers may cache a response")
	flags.BoolVar(&f.dnsOpen, "insecure-dns", false, "allow only the DNS server of a member without TLS to listen on other addresses than loopback")
	cli.CompleteWords(command, "dns-mode", string(controlplane.DNSHealthy), string(controlplane.DNSAll))
}

// addMembership adds the flags for members that are far apart or down, and for the Raft log.
func (f *controlFlags) addMembership(command *cobra.Command) {
	flags, config := command.Flags(), &f.config
	flags.DurationVar(&config.MemberRoundTrip, "member-round-trip", config.MemberRoundTrip, "longest round trip between two members, as ping measures it; the timeouts for elections are 10 times as long, and at least 300ms")
	flags.DurationVar(&config.MemberDeadAfter, "member-dead-after", config.MemberDeadAfter, "time after which a member that is down is removed, if at least three others have a vote; 0: never")
	flags.DurationVar(&config.SnapshotInterval, "raft-snapshot-interval", config.SnapshotInterval, "time between two checks whether the Raft log is long enough for a snapshot")
	flags.Uint64Var(&config.SnapshotThreshold, "raft-snapshot-threshold", config.SnapshotThreshold, "number of log entries after a Raft snapshot that make another one necessary")
	flags.Uint64Var(&config.TrailingLogs, "raft-trailing-logs", config.TrailingLogs, "number of log entries to keep before a Raft snapshot, for members that were down")
}

// raftAdvertised returns the address for other members. If Raft listens on all addresses of the machine, it is that of the control
// API with Raft's port.
func raftAdvertised(config controlplane.Config) string {
	if _, err := transport.AdvertiseAddress(config.RaftListen, config.RaftAdvertise); !errors.Is(err, transport.ErrNoMachine) {
		return config.RaftAdvertise
	}
	reachable, err := transport.AdvertiseAddress(config.Listen, config.Advertise)
	if err != nil {
		return "" // Validate reports it
	}
	host, _, err := net.SplitHostPort(reachable)
	_, port, errPort := net.SplitHostPort(config.RaftListen)
	if err != nil || errPort != nil || port == "0" {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// settings returns those of a new cluster's first service.
func (f *controlFlags) settings(command *cobra.Command) (api.Settings, error) {
	add, err := f.state.Read(command)
	if err != nil {
		return api.Settings{}, err
	}
	add.Name = f.config.Settings.Service
	if command.Flags().Changed("slots") {
		add.SlotBits = f.slots.Bits
	}
	settings, problem := add.Settings()
	if problem != nil {
		return settings, exit.AsUsage(problem)
	}
	if command.Flags().Changed("no-key") {
		settings.NoKey = api.NoKey(f.noKey)
	}
	if command.Flags().Changed("keys") { // with sessions, these are the former rules, which the flags of a changed cluster still have
		settings.Keys = f.config.Settings.Keys
	}
	return settings, nil
}

// complete returns the configuration in the flags.
func (f *controlFlags) complete(command *cobra.Command) (config controlplane.Config, err error) {
	config = f.config
	f.server.DataDir = config.DataDir
	config.RaftAdvertise = raftAdvertised(config)
	if config.Settings, err = f.settings(command); err != nil {
		return config, err
	}
	config.DNS.Mode = controlplane.DNSMode(f.dnsMode)
	for _, text := range f.nodeCIDRs {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return config, exit.AsUsage(fmt.Errorf("invalid --node-cidr: %w", err))
		}
		config.NodeCIDRs = append(config.NodeCIDRs, network)
	}
	if err := f.acme.complete(&config); err != nil {
		return config, err
	}
	if f.hookKey != "" {
		if config.WebhookKey, err = webhookKey(f.hookKey); err != nil {
			return config, exit.AsUsage(fmt.Errorf("invalid --webhook-key-file: %w", err))
		}
	}
	if config.Logger, err = f.server.Logger(command); err != nil {
		return config, err
	}
	if config.Security, err = f.server.Security(config.Logger, transport.Identity{Role: transport.RoleMember, Name: config.Name}, config.DataDir); err != nil {
		return config, err
	}
	// DNS has no TLS. The guard is for members that would expose a cluster without it.
	config.DNS.Security = transport.Security{Insecure: f.server.Insecure || f.dnsOpen || config.Security.TLS != nil}
	if f.server.TokenFile != "" {
		if config.Tokens, err = access.LoadTokens(f.server.TokenFile, config.Logger); err != nil {
			return config, exit.AsUsage(err)
		}
	}
	return config, nil
}

func webhookKey(path string) ([]byte, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return controlplane.ParseWebhookKey(file)
}
