package setup

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/commands/programs"
	"github.com/stead-io/stead/cmd/stead/internal/commands/servers"
	"github.com/stead-io/stead/cmd/stead/internal/service"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/secrets"
	"github.com/stead-io/stead/internal/textfile"
)

const setupInitLong = `Write stead.toml and the directory stead-secrets, which git ignores, to the current directory. It contacts no machine;
stead setup apply does. The command and its flags are those of stead dev, but paths are on the machines. With --per-key,
programs get --sandbox and --own-network. With --per-key --allow-deploy, you can leave the command out, and
bring all programs with stead deploy. Without a command and --per-key, the nodes are key-value nodes.

With --image, each key runs that container image. apply deploys it from this computer, as the program app.

Write the service's secret variables to stead-secrets/service.env, as NAME=VALUE. systemd reads that file, and takes a comment
after a value as part of the value. If a name begins with STEAD_ or AWS_, also list it in the setting env.

Choose at least 20 slots for each node that you will ever run. With more than 16384 slots, a failover can delay heartbeats, so
give each member and node two dedicated cores, and the nodes --ttl 5s.

A machine is [USER@]HOST[:PORT], or an alias of your ssh. If the other machines reach it at another address, add =ADDRESS.`

// The flags that init takes over from other commands, by the section to which it writes them.
const (
	initClusterFlags = "no-key state replicas slots groups service"
	initACMEFlags    = "acme-email acme-url acme-ca acme-dns dns-listen dns-zone"
	initBucketFlags  = "archive-credentials-file archive-metadata-credentials"
	initServiceFlags = "health memory-state warm-replicas hooks assume-empty move-when-idle move-wait-max move-grace allow-keys"
)

var initSections = map[string][]string{
	spec.Control: {"keys", initClusterFlags, initACMEFlags},
	spec.Image:   {programs.ImageFlagNames},
	spec.Node:    {service.PerKeyFlagGroup.Names, service.IsolationFlagGroup.Names, service.SQLiteFlagGroup.Names, initServiceFlags, initBucketFlags},
}

// initCopies are the names among the secrets of the files that flags name.
var initCopies = map[string]string{"acme-ca": "acme-ca.pem", "archive-credentials-file": setup.CredentialsName}

type setupInitFlags struct {
	spec     spec.Spec
	secrets  map[string]string // contents, by name
	machines []string
	archive  string
	location *cli.LocationFlags
	notes    []string
}

func setupInitCommand() *cobra.Command {
	f := &setupInitFlags{spec: spec.Spec{Sections: map[string]spec.Section{}}, secrets: map[string]string{}}
	command := &cobra.Command{
		Use: "init --machines LOGIN,... [flags] [-- COMMAND...]", Short: "Write stead.toml and the cluster's secrets", Long: setupInitLong,
		Example: `  stead setup init --machines ann@web1=10.0.0.1
  stead setup init --machines ann@web1=10.0.0.1 --keys 'host:{key}.example.com' --image registry.example.com/notes:1.4
  stead setup init --machines root@10.0.0.1,root@10.0.0.2,root@10.0.0.3 --keys 'host:{key}.example.com' \
    --acme-email ops@example.com --archive s3://bucket/prod --per-key -- pocketbase serve --http 127.0.0.1:{port} --dir {data}`,
		Args: cobra.ArbitraryArgs, RunE: f.run,
	}
	flags := command.Flags()
	flags.StringSliceVar(&f.machines, "machines", nil, fmt.Sprintf("ssh `logins` of 1 to %d machines, separated by commas", spec.MachinesMax))
	flags.StringVar(&f.spec.Package, "package", "", "`file` to install: a .deb or a binary for Linux; {arch} is amd64 or arm64. By default this binary")
	flags.StringVar(&f.archive, "archive", "", "`URL` to which every change is archived: s3://BUCKET/PATH, or file:///PATH of a shared directory")
	f.location = cli.AddLocationFlags(flags)
	control, node, described := servers.ControlCommand(), servers.NodeCommand(), pflag.NewFlagSet("", pflag.ContinueOnError)
	service.AddClusterFlags(described)
	new(programs.ImageFlags).Add(described)
	for name := range strings.FieldsSeq(strings.Join(slices.Concat(initSections[spec.Control], initSections[spec.Node], initSections[spec.Image]), " ")) {
		flags.AddFlag(cmp.Or(control.Flag(name), described.Lookup(name), node.Flag(name)))
	}
	cli.GroupFlags(command,
		cli.FlagGroup{Title: "Usual flags", Names: "machines keys package"},
		cli.FlagGroup{Title: "Flags for the certificates of domains", Names: initACMEFlags},
		cli.FlagGroup{Title: "Flags for the archive", Names: "archive endpoint region " + initBucketFlags},
		programs.ImageFlagGroup, service.PerKeyFlagGroup, service.IsolationFlagGroup,
		service.SQLiteFlagGroup,
		cli.FlagGroup{Title: "Flags for the cluster", Names: initClusterFlags})
	return command
}

func (f *setupInitFlags) run(command *cobra.Command, args []string) error {
	if len(args) > 0 && (command.ArgsLenAtDash() != 0 || args[0] == "") {
		return exit.Usage("the command to run must follow --, not %q", args[0])
	}
	f.spec.Command = args
	f.setDefault(spec.Proxy, "error-pages", "builtin") // in the file, so that existing clusters stay as they are
	if err := cmp.Or(f.readMachines(command.Context()), f.readSections(command.Flags()), f.readVariables(), f.readArchive(), CheckSpec(&f.spec)); err != nil {
		return exit.AsUsage(err)
	}
	if credentials, has := f.secrets[setup.CredentialsName]; has {
		text, err := textfile.Decode([]byte(credentials))
		if err != nil {
			return exit.Usage("--archive-credentials-file: %v", err)
		}
		f.secrets[setup.CredentialsName] = secrets.CredentialsHeading + "\n" + string(text)
	}
	if err := setup.Init(".", &f.spec, f.secrets); err != nil {
		return err
	}
	command.PrintErrf("keep a copy of %s elsewhere: if the machines are lost, you cannot read the archive without it\n", setup.SecretsDir)
	if strings.Contains(f.spec.Sections[spec.Control].Get("keys"), ".localhost") {
		f.notes = append(f.notes, "clients cannot reach the machines as .localhost: put your domain into the setting keys")
	}
	for _, word := range f.spec.Command {
		if info, err := os.Stat(word); err == nil && !info.IsDir() && !strings.HasPrefix(word, "/") {
			f.notes = append(f.notes, word+" is not copied: put it on the machines, write its absolute path, and with per-key list it in shared")
		}
	}
	for _, named := range plan.NamedPaths(&f.spec) {
		f.notes = append(f.notes, "apply lets programs read "+named+" if the machines have it; for files beside it, list their directory in shared")
	}
	for _, note := range slices.Concat(f.notes, nextSteps(&f.spec, runtime.GOOS)) {
		command.PrintErrln(note)
	}
	_, err := fmt.Fprintf(command.OutOrStdout(), "wrote %s and %s; next: stead setup apply\n", spec.FileName, setup.SecretsDir)
	return err
}

func (f *setupInitFlags) readMachines(ctx context.Context) error {
	if len(f.machines) == 0 {
		return exit.Usage("name at least one machine: --machines root@10.0.0.1")
	}
	for i, word := range f.machines {
		m := spec.Machine{Name: fmt.Sprint("m", i+1)}
		m.SSH, m.Address, _ = strings.Cut(strings.TrimSpace(word), "=")
		err := new(spec.Spec).Add(m) // before ssh sees it
		if _, host, _ := m.Login(); err == nil && m.Address == "" && net.ParseIP(host) == nil {
			m.Address = setup.HostOf(ctx, m)
		}
		if err = cmp.Or(err, f.spec.Add(m)); err != nil {
			return fmt.Errorf("--machines: %w", err)
		}
	}
	return nil
}

func (f *setupInitFlags) readSections(flags *pflag.FlagSet) error {
	for section, names := range initSections {
		for name := range strings.FieldsSeq(strings.Join(names, " ")) {
			if !flags.Changed(name) {
				continue
			}
			values := cli.ValuesOf(flags.Lookup(name))
			if copied := initCopies[name]; copied != "" {
				content, err := setup.ReadFile(values[0], setup.FileSizeMax)
				if err != nil {
					return fmt.Errorf("--%s: %w", name, err)
				}
				f.secrets[copied], values[0] = string(content), setup.SecretsDir+"/"+copied
			}
			f.spec.Sections[section] = append(f.spec.Sections[section], spec.Setting{Name: name, Values: values})
		}
	}
	if len(f.spec.Sections[spec.Image]) > 0 {
		f.readImage()
	}
	setNodeDefaults(&f.spec)
	return nil
}

// readImage makes the nodes fit for an image, to which the command then belongs.
func (f *setupInitFlags) readImage() {
	f.setDefault(spec.Node, "per-key", "true")
	f.setDefault(spec.Node, "allow-deploy", "true")
	if len(f.spec.Command) > 0 {
		command := spec.Setting{Name: "command", Values: f.spec.Command, IsList: true}
		f.spec.Sections[spec.Image], f.spec.Command = append(f.spec.Sections[spec.Image], command), nil
	}
}

// readVariables keeps the values of --env NAME among the secrets.
func (f *setupInitFlags) readVariables() error {
	for _, name := range f.spec.Sections[spec.Node].Find("env").Values {
		if value, isSet := os.LookupEnv(name); isSet {
			f.secrets[setup.VariablesName] += plan.Variable(name, value)
		} else if !strings.Contains(name, "=") {
			return exit.Usage("--env %s: there is no such variable to pass on; give NAME=VALUE", name)
		}
	}
	return nil
}

func (f *setupInitFlags) readArchive() error {
	if f.archive == "" {
		if f.location.Endpoint != "" || f.location.Region != "" {
			return exit.Usage("--endpoint and --region need --archive")
		}
		return nil
	}
	location, err := f.location.Location(f.archive)
	if err != nil {
		return fmt.Errorf("--archive: %w", err)
	}
	f.setDefault(spec.Archive, "url", location.URL)
	f.setDefault(spec.Archive, "endpoint", location.Endpoint)
	f.setDefault(spec.Archive, "region", location.Region)
	if node := f.spec.Sections[spec.Node]; strings.HasPrefix(f.archive, "s3:") && !node.Has("archive-credentials-file") && !node.IsOn("archive-metadata-credentials") {
		f.readCredentials()
	}
	return nil
}

// readCredentials takes the bucket's credentials from the environment, unless they expire. Otherwise it leaves a file to fill in.
func (f *setupInitFlags) readCredentials() {
	const name = setup.CredentialsName
	id, secret, note := os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), "the machines will get the AWS credentials of your environment, from "
	if id == "" || secret == "" || os.Getenv("AWS_SESSION_TOKEN") != "" {
		id, secret, note = "", "", "write the bucket's credentials into "
	}
	f.secrets[name] = fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", id, secret)
	f.setDefault(spec.Node, "archive-credentials-file", setup.SecretsDir+"/"+name)
	f.notes = append(f.notes, note+setup.SecretsDir+"/"+name)
}

func (f *setupInitFlags) setDefault(section, name, value string) {
	if value != "" {
		f.spec.Sections[section] = f.spec.Sections[section].WithDefault(name, value)
	}
}

// nextSteps says what a new cluster lacks on the way to a program with HTTPS. system is that of this computer.
func nextSteps(s *spec.Spec, system string) (notes []string) {
	if system != "linux" && s.Package == "" {
		notes = append(notes, "this stead does not run on Linux: set package in stead.toml to a .deb or a binary that does; see docs/operating/install.md#from-a-mac")
	}
	if s.HasSidecar() && len(s.Command) == 0 && len(s.Sections[spec.Image]) == 0 {
		notes = append(notes, "after apply, bring a program with stead deploy NAME, and give it to new keys with stead programs default NAME")
	}
	control := s.Sections[spec.Control]
	for _, rule := range control.Find("keys").Values {
		domain, isHost := strings.CutPrefix(rule, "host:{key}.")
		if !isHost || strings.HasSuffix(domain, "localhost") {
			continue
		}
		if !control.Has("acme-email") {
			notes = append(notes, `HTTPS needs acme-email = "ADDRESS" below [control] in stead.toml, or your own certificates`)
		}
		return append(notes, fmt.Sprintf("for HTTPS, point *.%s at the machines, and add each tenant's host: stead domains add acme.%[1]s acme", domain))
	}
	return notes
}
