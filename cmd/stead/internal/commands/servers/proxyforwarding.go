package servers

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/dataplane"
	"github.com/stead-io/stead/internal/http/forwarded"
)

// forwardingFlags configure what a proxy reports about requests: in headers, in the access log and as traces.
type forwardingFlags struct {
	trusted   []string
	accessLog string
	flags     *pflag.FlagSet
}

func (f *forwardingFlags) add(command *cobra.Command, config *dataplane.Config) {
	flags, trail := command.Flags(), &config.Trail
	f.flags = flags
	flags.StringSliceVar(&f.trusted, "trusted-proxies", nil, "`networks` of proxies in front of this one, whose headers about the client are trusted")
	flags.BoolVar(&trail.ProxyProtocol, "proxy-protocol", trail.ProxyProtocol, "expect a PROXY protocol header, version 1 or 2, on connections from --trusted-proxies")
	flags.BoolVar(&trail.XForwarded, "x-forwarded", trail.XForwarded, "send X-Forwarded-For, -Proto and -Host to nodes")
	flags.BoolVar(&trail.Forwarded, "forwarded", trail.Forwarded, "send Forwarded to nodes")
	flags.BoolVar(&trail.RequestID, "request-id", trail.RequestID, "send an id for each request to nodes and clients, in X-Request-Id")
	flags.StringVar(&trail.Via, "via", trail.Via, "`name` of the proxy in Via; empty for none")

	access := &config.AccessLog
	flags.StringVar(&f.accessLog, "access-log", string(access.Format), "a line for each request: json, combined or off")
	cli.CompleteWords(command, "access-log", string(dataplane.AccessLogJSON), string(dataplane.AccessLogCombined), string(dataplane.AccessLogOff))
	flags.StringVar(&access.File, "access-log-file", access.File, "`file` for the access log, instead of stdout")
	flags.Float64Var(&access.Sample, "access-log-sample", access.Sample, "`share` of requests to log; those with a 5xx response are always logged")
	flags.BoolVar(&access.Keys, "access-log-keys", access.Keys, "include sharding keys in the access log, in targets and referers")

	flags.StringVar(&config.Tracing.Collector, "traces", config.Tracing.Collector, "`URL` of an OpenTelemetry collector (OTLP over HTTP) that receives traces")
	flags.Float64Var(&config.Tracing.Sample, "trace-sample", config.Tracing.Sample, "`share` of requests to trace, if the client has not decided")
}

func (f *forwardingFlags) complete(config *dataplane.Config) (err error) {
	if config.Trail.TrustedProxies, err = forwarded.ParseNetworks(f.trusted); err != nil {
		return exit.AsUsage(err)
	}
	config.AccessLog.Format = dataplane.AccessLogFormat(f.accessLog)
	if config.AccessLog.Format == dataplane.AccessLogOff && f.flags.Changed("access-log") { // switched off on purpose: the file can stay in the configuration
		config.AccessLog.File = ""
	}
	return nil
}
