package programs

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

const deployLong = `Give the keys of a program a new release: a command and its files, or a container image. The sidecars need --per-key and
--allow-deploy, and for an image --sandbox. The command returns when the nodes have the release. Each key without a fixed release
gets it from its next request on.

This command pulls an image itself, with your Docker login, and sends the layers that the cluster lacks. The image's volumes are
replicated for each key, and so is most of what its program writes elsewhere. A COMMAND follows the image's entrypoint.

If the release does not start for a key, its writes are undone, and the key goes on with its former release. After 3 such keys
the rollout stops. "stead programs" shows it.

The command and the variables can have {release} for the files, {secret}, {port}, {socket}, {data} and {key}; {{key}} stands for the
text {key}, and ${key} is left to a shell. What you leave out stays as in the newest release that was not rolled back.

Every tenant can read the files. So the command leaves out stead-secrets, .git, .env and what .steadignore lists, refuses any other
file or variable with a secret that Stead has made, and names other private keys. A line !.env in .steadignore includes that file.

For details, see "stead help releases". For images, see "stead help registries", "stead help volumes" and "stead help containers".`

// deployFlags are the flags of stead deploy.
type deployFlags struct {
	asked       api.NewRelease
	variables   VariableFlags
	dir, health string
	own         []string
	image       ImageFlags
	waits       bool
	relativeTo  string // the directory of an archive with a relative path; empty: the current one
	// isForNewKeys makes the program the default, unless there is one. It is for commands that start a cluster, and give their own advice.
	isForNewKeys bool
}

// DeployCommand returns stead deploy.
func DeployCommand() *cobra.Command { return newDeployCommand(new(deployFlags)) }

func newDeployCommand(f *deployFlags) *cobra.Command {
	f.variables.isOfRelease = true
	command := &cobra.Command{
		Use: "deploy PROGRAM [flags] [-- COMMAND...]", Short: "Give keys a new version of their program", Long: deployLong,
		Example: "  stead deploy notes --dir ./dist --env 'SECRET={secret}' -- node {release}/app.js {port} {data}\n  stead deploy notes --dir ./dist --canary 5%\n" +
			"  stead deploy notes --image registry.example.com/notes:1.4 --wait",
		PreRunE: f.parse,
	}
	flags := command.Flags()
	flags.StringVar(&f.dir, "dir", "", "`directory` with the files of the release, at most 512 MiB")
	flags.StringVar(&f.health, "health", "", "`path` that responds with 2xx when the program is ready; with '', it is ready when it accepts connections")
	flags.StringVar(&f.asked.Message, "message", "", "a `line` that says what is new; by default the last commit of git in --dir")
	flags.StringArrayVar(&f.own, "own", nil, "in a sandbox, this `directory` of the files is each key's own, such as uploads; can be repeated, and replaces the former release's list")
	flags.BoolVar(&f.waits, "wait", false, "start the release for three keys, and end with 1 if it fails, or crashes within "+releasecall.WatchTime.String())
	f.image.Add(flags)
	flags.BoolVar(&f.asked.Reset, "reset", false, "use the image's own settings again, in place of the flags and the command of earlier deploys")
	flags.BoolVar(&f.asked.Force, "force", false, "deploy although keys would not see some of their data: a volume is gone, or --image and --dir replace each other")
	f.variables.Add(flags, &f.asked.VariableChange, true)
	addCanaryFlag(flags, &f.asked.Share)
	cli.OmitVariables(flags)
	cli.GroupFlags(command,
		cli.FlagGroup{Title: "Usual flags", Names: "wait canary message health env env-file unset force"},
		cli.FlagGroup{Title: "Flags for files", Names: "dir own"},
		cli.FlagGroup{Title: ImageFlagGroup.Title, Names: ImageFlagNames + " reset"})
	command.RunE = withRollout(connection.AddFlags(command), f.run)
	return command
}

func (f *deployFlags) parse(command *cobra.Command, args []string) (err error) {
	if dash := command.ArgsLenAtDash(); dash != 1 && (dash >= 0 || len(args) != 1) {
		return exit.Usage("give the name of a PROGRAM; its command follows --")
	}
	if command.Flags().Changed("dir") && f.dir == "" {
		return exit.Usage("--dir is empty")
	}
	if f.dir != "" && f.image.Name != "" {
		return exit.Usage("give --dir or --image, not both")
	}
	if f.asked.Overrides, err = f.image.Read(); err != nil {
		return err
	}
	f.asked.LikeDocker = f.image.likeDocker()
	if f.asked.Program, f.asked.Command = args[0], args[1:]; command.Flags().Changed("health") {
		f.asked.Health = &f.health
	}
	if command.Flags().Changed("own") {
		f.asked.Own = &[]string{}
	}
	for _, dir := range slices.Compact(slices.Sorted(slices.Values(f.own))) {
		if dir != "" {
			*f.asked.Own = append(*f.asked.Own, path.Clean(dir))
		}
	}
	if err := f.variables.Read(command); err != nil {
		return err
	}
	if problem := f.asked.Validate(); problem != nil {
		return exit.AsUsage(problem)
	}
	return nil
}

func (f *deployFlags) run(r *rollout, _ []string) error {
	release, err := f.stage(r)
	if err != nil {
		return fmt.Errorf("cannot deploy; no key has got the release: %w", err)
	}
	for _, notice := range likeDockerNotices(release, r.program.Base()) {
		r.session.Out.Say("%s", notice)
	}
	if err := r.apply(api.ActivateRelease, release); err != nil {
		return err
	}
	if f.isForNewKeys && r.list.Default() == "" {
		return r.changeProgram(api.SetDefault)
	} else if f.isForNewKeys {
		return nil
	}
	if release.Number == 1 {
		r.session.Out.Say("to give it to a key: stead keys create KEY --program %[1]s, or stead keys set KEY --program %[1]s", r.name)
	}
	if status, err := r.session.Client.ArchiveStatus(r.session.Context()); err == nil && status.Settings == nil {
		r.session.Out.Say("warning: the cluster has no archive, so a rollback cannot bring back the data; see stead archive enable")
	}
	if f.waits {
		return r.try(release)
	}
	return nil
}

// stage returns a new release when the nodes have its files.
func (f *deployFlags) stage(r *rollout) (release api.Release, err error) {
	ctx, finder := r.session.Context(), f.secretFinder(r)
	if err = f.checkWords(finder); err != nil {
		return release, err
	}
	switch {
	case f.image.Name != "":
		layers, err := f.packImage(r, finder)
		if err != nil {
			return release, err
		}
		defer layers.Close()
		return f.stageWith(r, func(release api.Release) error { return r.uploadLayers(layers, release) })
	case f.dir != "":
		bundle, err := f.pack(r, finder)
		if err != nil {
			return release, err
		}
		defer bundle.Close()
		f.asked.Pieces = bundle.Pieces
		if !r.session.Command.Flags().Changed("message") {
			f.asked.Message = deploy.LastCommit(ctx, f.dir)
		}
		return f.stageWith(r, func(api.Release) error { return r.nodes.Upload(ctx, bundle) })
	default:
		return f.stageWith(r, func(release api.Release) error { return r.nodes.CheckStored(ctx, release.Pieces) })
	}
}

// stageWith is stage when the pieces are known. upload returns when the cluster has them.
func (f *deployFlags) stageWith(r *rollout, upload func(api.Release) error) (release api.Release, err error) {
	ctx := r.session.Context()
	staged, err := r.session.Client.StageRelease(ctx, f.asked)
	if err == nil {
		err = r.read()
	}
	if err != nil {
		return release, err
	}
	if release = r.program.Last(func(r api.Release) bool { return r.Change == staged.Change }); release.Number == 0 {
		return release, errors.New("another deploy has replaced it")
	}
	if err := upload(release); err != nil {
		return release, err
	}
	var warning atomic.Pointer[string] // nodes are alike, so one is enough
	r.nodes.Warn = func(node api.NodeID, text string) {
		warning.Store(new(fmt.Sprintf("warning of node %s: %q", node, text)))
	}
	_, err = r.nodes.Prepare(ctx, releasecall.Prepare{Program: r.name, Release: release.Number, InnerVolumes: f.image.innerVolumes})
	if warning.Load() != nil {
		r.session.Out.Say("%s", *warning.Load())
	}
	return release, err
}
