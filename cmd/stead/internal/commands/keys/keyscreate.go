package keys

import (
	"net/http"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/changes"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/internal/slotclient"
)

const keysCreateLong = `Create keys in a cluster whose nodes run "stead sidecar --per-key". Each begins with the files of the sidecars' --template, or
with none. Its program starts at its first request. A key that exists stays as it is, and the exit code is 1.

With --host, a limit or a token from "stead tokens create", the command sends a sign-up to the members, and prints the key's hosts. The key
then gets its program, variables, limits and hosts, or is not created. A sign-up refuses a name that no key rule can produce, and does not
take --always-awake, --force, --release or --settings. For its rare cases, see "stead help sign-up".`

const keysCreateExample = `  stead keys create ann bob
  stead keys create acme --program notes --env PLAN=pro --host notes.acme.com --rate 50/s --bytes 1GiB
  stead keys create acme --token-file token`

// keysCreateFlags are the flags of stead keys create.
type keysCreateFlags struct {
	settings keySettingFlags
	limits   limitFlags
	hosts    []string
}

func keysCreateCommand(o *connection.Flags) *cobra.Command {
	var f keysCreateFlags
	create := &cobra.Command{
		Use: "create KEY...", Short: "Create keys that get a program each", Long: keysCreateLong, Example: keysCreateExample, Args: cobra.MinimumNArgs(1),
	}
	flags := create.Flags()
	f.settings.add(flags, false)
	f.limits.addLimits(flags)
	flags.StringArrayVar(&f.hosts, "host", nil, "`host` to add for the key, as with stead domains add; can be repeated")
	cli.OmitVariables(flags)
	flags.BoolVar(&f.settings.asked.Force, "force", false, "create keys even if a file of the template has the path of the template, or of another key's directory")
	cli.GroupFlags(create, limitFlagGroups...)
	create.RunE = o.Run(func(s *connection.Session, args []string) error {
		isSignUp, err := needsSignUp(o, s)
		if err != nil {
			return err
		}
		if isSignUp {
			return f.signUp(s, args)
		}
		return o.AtNodes(f.createAtNodes)(s, args)
	})
	return create
}

func (f *keysCreateFlags) createAtNodes(s *connection.Session, keys keyclient.Client, args []string) error {
	warnOfUnreachable(s.Out, keys.Nodes.View().Settings, args)
	request := slotclient.Request{Method: http.MethodPut, Target: nodecall.KeyPath}
	switch hasSettings, err := f.settings.read(s.Command); {
	case err != nil:
		return err
	case hasSettings:
		return f.settings.send(s, keys, http.MethodPut, args)
	case f.settings.asked.Force:
		request.Target += "?force=true"
	}
	return changes.ApplyToKeys(s, keys, request, args)
}

// warnOfUnreachable does not refuse such keys, since a listed host can have any key.
func warnOfUnreachable(out *output.Printer, settings api.Settings, keys []string) {
	for _, key := range keys {
		if cli.CheckKeys(key) != nil {
			continue
		}
		if reason := site.WhyUnreachable(settings, []byte(key)); reason != "" {
			out.Say("warning: %s, or give it a host with stead domains add", reason)
		}
	}
}
