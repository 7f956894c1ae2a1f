package main

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/deploy"
	"github.com/stead-io/stead/internal/releasecall"
)

const deployLong = `Give the keys of a program a new release: a command and its files. The sidecars need --per-key and --allow-deploy. The command
returns when the nodes have the release. Each key without a fixed release gets it from its next request on.

If the release does not start for a key, its writes are undone, and the key goes on with its former release. After 3 such keys
the rollout stops. "stead programs" shows it.

The command and the variables can have {release} for the files, {secret}, {port}, {socket}, {data} and {key}; {{key}} stands for the
text {key}, and ${key} is left to a shell. What you leave out stays as in the newest release that was not rolled back.

Every tenant can read the files. So the command leaves out stead-secrets and what .steadignore lists, refuses any other file or
variable with a secret that Stead has made, and names .git, .env and other private keys.`

// deployFlags are the flags of stead deploy.
type deployFlags struct {
	asked       api.NewRelease
	variables   variableFlags
	dir, health string
	own         []string
	waits       bool
}

func deployCommand() *cobra.Command {
	f := &deployFlags{variables: variableFlags{isOfRelease: true}}
	command := &cobra.Command{
		Use: "deploy PROGRAM [flags] [-- COMMAND...]", Short: "Give keys a new version of their program", Long: deployLong,
		Example: "  stead deploy notes --dir ./dist --env 'SECRET={secret}' -- node {release}/app.js {port} {data}\n  stead deploy notes --dir ./dist --canary 5%",
		PreRunE: f.parse,
	}
	flags := command.Flags()
	flags.StringVar(&f.dir, "dir", "", "`directory` with the files of the release, at most 512 MiB")
	flags.StringVar(&f.health, "health", "", "`path` that responds with 2xx when the program is ready; with '', it is ready when it accepts connections")
	flags.StringVar(&f.asked.Message, "message", "", "a `line` that says what is new; by default the last commit of git in --dir")
	flags.StringArrayVar(&f.own, "own", nil, "in a sandbox, this `directory` of the files is each key's own, such as uploads; can be repeated, and replaces the former release's list")
	flags.BoolVar(&f.waits, "wait", false, "start the release for three keys, and end with 1 if it fails, or crashes within "+releasecall.WatchTime.String())
	f.variables.add(flags, &f.asked.VariableChange, true)
	addCanaryFlag(flags, &f.asked.Share)
	omitVariables(flags)
	command.RunE = newOperator(command).withRollout(f.run)
	return command
}

func (f *deployFlags) parse(command *cobra.Command, args []string) error {
	if dash := command.ArgsLenAtDash(); dash != 1 && (dash >= 0 || len(args) != 1) {
		return usage("give the name of a PROGRAM; its command follows --")
	}
	if command.Flags().Changed("dir") && f.dir == "" {
		return usage("--dir is empty")
	}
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
	if err := f.variables.read(command); err != nil {
		return err
	}
	if problem := f.asked.Validate(); problem != nil {
		return usageError{problem}
	}
	return nil
}

func (f *deployFlags) run(r *rollout, _ []string) error {
	release, err := f.stage(r)
	if err != nil {
		return fmt.Errorf("cannot deploy; no key has got the release: %w", err)
	}
	if err := r.apply(api.ActivateRelease, release); err != nil {
		return err
	}
	if release.Number == 1 {
		r.say("to give it to a key: stead keys create KEY --program %[1]s, or stead keys set KEY --program %[1]s", r.name)
	}
	if status, err := r.ArchiveStatus(r.command.Context()); err == nil && status.Settings == nil {
		r.say("warning: the cluster has no archive, so a rollback cannot bring back the data; see stead archive enable")
	}
	if f.waits {
		return r.try(release)
	}
	return nil
}

// stage returns a new release when the nodes have its files.
func (f *deployFlags) stage(r *rollout) (release api.Release, err error) {
	ctx, bundle := r.command.Context(), new(deploy.Bundle)
	finder := f.secretFinder(r)
	if err = f.checkWords(finder); err != nil {
		return release, err
	}
	if f.dir != "" {
		if bundle, err = f.pack(r, finder); err != nil {
			return release, err
		}
		defer bundle.Close()
	}
	if f.asked.Pieces = bundle.Pieces; f.dir != "" && !r.command.Flags().Changed("message") {
		if cluster, err := r.Cluster(ctx); err == nil && cluster.Level >= api.PipelineLevel {
			f.asked.Message = deploy.LastCommit(ctx, f.dir)
		}
	}
	staged, err := r.StageRelease(ctx, f.asked)
	if err == nil {
		err = r.read()
	}
	if err != nil {
		return release, err
	}
	if release = r.program.Last(func(r api.Release) bool { return r.Change == staged.Change }); release.Number == 0 {
		return release, errors.New("another deploy has replaced it")
	}
	if f.dir != "" {
		err = r.nodes.Upload(ctx, bundle)
	} else {
		err = r.nodes.CheckStored(ctx, release.Pieces)
	}
	if err == nil {
		var warning atomic.Pointer[string] // nodes are alike, so one is enough
		r.nodes.Warn = func(node api.NodeID, text string) {
			warning.Store(new(fmt.Sprintf("warning of node %s: %q", node, text)))
		}
		if _, err = r.nodes.Prepare(ctx, releasecall.Prepare{Program: r.name, Release: release.Number}); warning.Load() != nil {
			r.say("%s", *warning.Load())
		}
	}
	return release, err
}
