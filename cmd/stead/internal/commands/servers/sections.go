package servers

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/daemon"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/dataplane"
	"github.com/stead-io/stead/internal/domains"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

// ControlSection checks [control] in stead.toml with the flags of stead control.
func ControlSection() spec.Command {
	f, command := controlFlags{config: controlplane.NewConfig()}, &cobra.Command{}
	f.add(command)
	return spec.Command{Name: "stead control", Flags: command.Flags(), Validate: func() (err error) {
		config := f.config
		config.Name, config.DataDir, config.DNS.Security.Insecure = "m1", "/", true
		config.SealKey, config.Webhooks = make([]byte, domains.SealKeyBytes), nil // their keys are files
		config.Settings, err = f.settings(command)
		return cmp.Or(checkLogLevel(command.Flags()), err, config.Validate())
	}}
}

// ProxySection checks [proxy] in stead.toml with the flags of stead proxy.
func ProxySection() spec.Command {
	f, command := proxyFlags{config: dataplane.NewConfig()}, &cobra.Command{}
	f.add(command)
	apiHost := command.Flags().String(plan.APIHostSetting, "", "")
	return spec.Command{Name: "stead proxy", Flags: command.Flags(), Validate: func() (err error) {
		if err := checkAPIHost(*apiHost); err != nil {
			return err
		}
		config := f.settings()
		config.Advertise, config.Security.Insecure, config.SecurityClients.Insecure = "m1:80", true, true
		config.ID, config.AdminListen = "m1", ":8081"
		config.HTTPSListen, config.SealKey = cmp.Or(config.HTTPSListen, ":443"), make([]byte, domains.SealKeyBytes)
		config.FloatingAddresses, err = parseFloating(f.vips)
		err = cmp.Or(err, f.check(), f.trail.complete(&config))
		return cmp.Or(err, config.Validate())
	}}
}

func checkAPIHost(text string) error {
	if text == "" {
		return nil
	}
	host, problem := domains.ParseHost(text)
	if problem != nil {
		return fmt.Errorf("%s: %s", plan.APIHostSetting, problem.Detail)
	}
	if domains.IsWildcard(host) {
		return fmt.Errorf("%s cannot be a wildcard", plan.APIHostSetting)
	}
	return nil
}

// NodeSection checks [node] in stead.toml with the flags of stead node.
func NodeSection() spec.Command {
	flags := NodeCommand().Flags()
	return spec.Command{Name: "without a command, stead node", Flags: flags, Validate: func() error { return checkLogLevel(flags) }}
}

// SidecarSection checks [node] in stead.toml with the flags of stead sidecar.
func SidecarSection() spec.Command {
	flags, config := pflag.NewFlagSet("", pflag.ContinueOnError), sidecar.NewConfig()
	described := service.AddFlags(flags, &config)
	flags.AddFlagSet(SidecarCommand().Flags())
	return spec.Command{Name: "stead sidecar", Flags: flags, Validate: func() error {
		err := described.PerKey.CheckElsewhere()
		if pattern := config.SQLite; pattern != "" && err == nil {
			_, err = dbpath.ParsePattern(strings.NewReplacer("{data}", "/data", "{id}", "m1").Replace(pattern))
		}
		return cmp.Or(err, described.CheckRooms(), checkLogLevel(flags))
	}}
}

func checkLogLevel(flags *pflag.FlagSet) error {
	_, err := daemon.NewLogger(io.Discard, flags.Lookup("log-level").Value.String(), daemon.LogText)
	return err
}
