package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/site"
	"github.com/stead-io/stead/internal/slotclient"
	"github.com/stead-io/stead/internal/terminal"
	"github.com/stead-io/stead/nodesvc/sidecar"
)

const keysCreateLong = `Create keys in a cluster whose nodes run "stead sidecar --per-key". Each begins with the files of the sidecars' --template, or
with none. Its program starts at its first request. A key that exists stays as it is, and the exit code is 1.`

const keysRestartLong = `Stop the programs of keys, in a cluster whose nodes run "stead sidecar --per-key". The next request of each starts it again,
also if it had crashed. With --all, it does so for all keys that are awake, one after another: that brings a new version of the
program to them. Requests wait meanwhile, and do not fail.`

const keysExecLong = `Run a command in the directory of a key, on the node that serves it, and replicate what it writes. The key's program is stopped
meanwhile, and its requests wait. The sidecars need --per-key and --allow-exec.

The command can have {data}, {key} and {release}, and has the program's variables and confinement. It gets this command's input, up to
16 MiB, unless that is a terminal. Its exit code is this command's, once its writes are replicated. If it is killed, for
example by Ctrl-C, they are undone. ${data} is no placeholder: it is left to a shell.

With -i, it gets the input as it comes, without a limit. With -t, it also has a terminal. Either is killed after 15 minutes without
input, and if the key is deleted, restored or restarted.

With --live, the command runs beside the key's program instead, with its files and network, as "docker exec" does. The key wakes,
stays awake, and keeps serving. The command's writes are the program's: they are replicated as they happen and before it ends, and
killing it undoes none.`

// keyChangeCommands returns the commands for keys that have programs of their own.
func keyChangeCommands(o *clientFlags) []*cobra.Command {
	var all bool
	var f keySettingFlags
	create := &cobra.Command{Use: "create KEY...", Short: "Create keys that get a program each", Long: keysCreateLong, Args: cobra.MinimumNArgs(1)}
	f.add(create.Flags(), false)
	create.Flags().BoolVar(&f.asked.Force, "force", false, "create keys even if a file of the template has the path of the template, or of another key's directory")
	create.RunE = o.withKeys(func(s *clientCommand, keys keyclient.Client, args []string) error {
		s.warnOfUnreachable(keys.Nodes.View().Settings, args)
		request := slotclient.Request{Method: http.MethodPut, Target: sidecar.KeyPath}
		switch hasSettings, err := f.read(create); {
		case err != nil:
			return err
		case hasSettings:
			return f.send(s, keys, http.MethodPut, args)
		case f.asked.Force:
			request.Target += "?force=true"
		}
		return s.changeKeys(keys, request, args)
	})
	restart := &cobra.Command{Use: "restart {KEY... | --all}", Short: "Restart the programs of keys, with sidecars that have --per-key", Long: keysRestartLong}
	restart.Flags().BoolVar(&all, "all", false, "restart all programs that run")
	restart.RunE = o.withKeys(func(s *clientCommand, keys keyclient.Client, args []string) (err error) {
		if s.record.isOptional = true; all != (len(args) == 0) {
			return usage("give either keys or --all")
		}
		if all {
			if args, err = keys.Awake(s.command.Context()); err != nil {
				return err
			}
		}
		return s.changeKeys(keys, slotclient.Request{Method: http.MethodPost, Target: sidecar.KeyRestartPath}, args)
	})
	how := new(execFlags)
	exec := &cobra.Command{
		Use: "exec KEY -- COMMAND...", Short: "Run a command in a key's directory, with sidecars that have --per-key", Long: keysExecLong, RunE: o.withKeys(how.run),
		Example: "  stead keys exec acme -- pocketbase superuser upsert ann@example.com \"$PASSWORD\" --dir {data}\n  stead keys exec -it acme -- sh",
	}
	exec.Flags().BoolVarP(&how.interactive, "interactive", "i", false, "pass the input on while the command runs")
	exec.Flags().BoolVarP(&how.tty, "tty", "t", false, "give the command a terminal; implies -i")
	exec.Flags().BoolVar(&how.live, "live", false, "run the command beside the key's program, without stopping that")
	omitVariables(exec.Flags())
	return []*cobra.Command{create, keysSetCommand(o), keysSettingsCommand(o), restart, exec}
}

// warnOfUnreachable does not refuse such keys, since a listed host can have any key.
func (s *clientCommand) warnOfUnreachable(settings api.Settings, keys []string) {
	for _, key := range keys {
		if checkKeys(key) != nil {
			continue
		}
		if reason := site.WhyUnreachable(settings, []byte(key)); reason != "" {
			s.say("warning: %s, or give it a host with stead domains add", reason)
		}
	}
}

// withKeys returns the function of a command that sends requests about keys to their nodes.
func (o *clientFlags) withKeys(run func(*clientCommand, keyclient.Client, []string) error) func(*cobra.Command, []string) error {
	return o.run(func(s *clientCommand, args []string) error {
		config, closeResolver, err := o.nodesConfig(s)
		if err != nil {
			return err
		}
		defer closeResolver()
		view, err := s.Ring(s.command.Context())
		if err != nil {
			return err
		}
		nodes := slotclient.New(config, view)
		defer nodes.Close()
		return run(s, keyclient.Client{Nodes: nodes}, args)
	})
}

func checkKeys(keys ...string) error {
	if slices.ContainsFunc(keys, func(key string) bool { return key == "" || len(key) > api.KeyLengthMax }) {
		return usage("a key has 1 to %d bytes", api.KeyLengthMax)
	}
	return nil
}

// changeKeys makes a change of each key, and prints what has become of those for which it succeeds.
func (s *clientCommand) changeKeys(client keyclient.Client, request slotclient.Request, keys []string) error {
	if err := checkKeys(keys...); err != nil {
		return err
	}
	ctx, line := s.command.Context(), newProgressLine(s.command.ErrOrStderr())
	changes, failures := []api.KeyChange{}, []error{}
	for i := 0; i < len(keys) && ctx.Err() == nil; i++ {
		if len(keys) > 1 && !s.json {
			line.draw(i, len(keys), fmt.Sprintf("%d of %s", i, plural(len(keys), "key")))
		}
		if change, err := client.Change(ctx, request, []byte(keys[i])); err != nil {
			failures = append(failures, fmt.Errorf("key %q: %w", keys[i], err))
		} else {
			changes = append(changes, change)
		}
	}
	line.end()
	s.record.result = fmt.Sprintf("changed %s", plural(len(changes), "key"))
	err := s.print(map[string]any{"keys": changes}, func(t *table) {
		for _, change := range changes {
			t.add(change.Result, printableKey(change.Key))
		}
	})
	return errors.Join(append(failures, err, context.Cause(ctx))...)
}

// execFlags say how stead keys exec connects its command.
type execFlags struct{ interactive, tty, live bool }

func (f *execFlags) run(s *clientCommand, keys keyclient.Client, args []string) error {
	if s.command.ArgsLenAtDash() != 1 || len(args) < 2 {
		return usage("give a KEY, then --, then the command")
	}
	if err := checkKeys(args[0]); err != nil {
		return err
	}
	s.record.cause = fmt.Sprintf("keys exec %s -- %s", args[0], args[1]) // the arguments may be passwords
	if f.live {
		s.record.cause = fmt.Sprintf("keys exec --live %s -- %s", args[0], args[1])
	}
	status, err := f.exec(s, keys, args[0], args[1:])
	if status == 0 {
		return err
	}
	if s.record.result = fmt.Sprint("exit code ", status); err != nil {
		s.record.result += "; " + err.Error()
		s.say("stead: %v", err)
	}
	return resultCode(status)
}

func (f *execFlags) exec(s *clientCommand, keys keyclient.Client, key string, argv []string) (status int, err error) {
	input, stdout, stderr := s.command.InOrStdin(), terminal.ForData(s.stdout()), terminal.ForData(s.command.ErrOrStderr())
	shell := keyclient.Shell{Command: argv, IsLive: f.live, Stdin: input, Stdout: stdout, Stderr: stderr, Started: func() error { return nil }, Window: func() *api.WindowSize { return nil }}
	request := api.Exec{Command: argv, Live: f.live}
	switch {
	case f.tty:
		return s.runInTerminal(keys, key, shell)
	case f.interactive:
		return keys.Shell(s.command.Context(), []byte(key), shell)
	case !isDevice(input):
		if request.Stdin, err = io.ReadAll(io.LimitReader(input, api.ExecStdinMax+1)); err != nil {
			return 0, fmt.Errorf("cannot read the input: %w", err)
		}
		if len(request.Stdin) > api.ExecStdinMax {
			return 0, usage("the input has more than %s; give -i", formatSize(api.ExecStdinMax))
		}
	}
	return keys.Exec(s.command.Context(), []byte(key), request, stdout, stderr)
}
