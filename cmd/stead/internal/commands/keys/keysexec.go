package keys

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/terminal"
)

const keysExecLong = `Run a command in the directory of a key, on the node that serves it, and replicate what it writes. The key's program is stopped
meanwhile, and its requests wait. The sidecars need --per-key and --allow-exec.

The command can have {data}, {key} and {release}, and has the program's variables and confinement. It gets this command's input, up to
16 MiB, unless that is a terminal. Its exit code is this command's, once its writes are replicated. If it is killed, for
example by Ctrl-C, they are undone. ${data} is no placeholder: it is left to a shell.

With -i, it gets the input as it comes, without a limit. With -t, it also has a terminal, whose output reaches you unescaped. Either is
killed after 15 minutes without input, and if the key is deleted, restored or restarted.

With --live, the command runs beside the key's program instead, with its files and network, as "docker exec" does. The key wakes,
stays awake, and keeps serving. The command's writes are the program's: they are replicated as they happen and before it ends, and
killing it undoes none. If the program does not start, leave out --live.

"stead help shell" lists what else ends the command, and what waits for it.`

// execFlags say how stead keys exec connects its command.
type execFlags struct{ interactive, tty, live bool }

func keysExecCommand(o *connection.Flags) *cobra.Command {
	how := new(execFlags)
	exec := &cobra.Command{
		Use: "exec KEY -- COMMAND...", Short: "Run a command in a key's directory, with sidecars that have --per-key", Long: keysExecLong, RunE: o.WithKeys(how.run),
		Example: "  stead keys exec acme -- pocketbase superuser upsert ann@example.com \"$PASSWORD\" --dir {data}\n  stead keys exec -it acme -- sh",
	}
	exec.Flags().BoolVarP(&how.interactive, "interactive", "i", false, "pass the input on while the command runs")
	exec.Flags().BoolVarP(&how.tty, "tty", "t", false, "give the command a terminal; implies -i")
	exec.Flags().BoolVar(&how.live, "live", false, "run the command beside the key's program, without stopping that")
	cli.OmitVariables(exec.Flags())
	return exec
}

func (f *execFlags) run(s *connection.Session, keys keyclient.Client, args []string) error {
	if s.Command.ArgsLenAtDash() != 1 || len(args) < 2 {
		return exit.Usage("give a KEY, then --, then the command")
	}
	if err := cli.CheckKeys(args[0]); err != nil {
		return err
	}
	s.Record.Cause = fmt.Sprintf("keys exec %s -- %s", args[0], args[1]) // the arguments may be passwords
	if f.live {
		s.Record.Cause = fmt.Sprintf("keys exec --live %s -- %s", args[0], args[1])
	}
	status, err := f.exec(s, keys, args[0], args[1:])
	if status == 0 {
		return err
	}
	if s.Record.Result = fmt.Sprint("exit code ", status); err != nil {
		s.Record.Result += "; " + err.Error()
		s.Out.Say("stead: %v", err)
	}
	return exit.Result(status)
}

func (f *execFlags) exec(s *connection.Session, keys keyclient.Client, key string, argv []string) (status int, err error) {
	input, stdout, stderr := s.Command.InOrStdin(), terminal.ForData(s.Out.Stdout()), terminal.ForData(s.Out.Stderr())
	shell := keyclient.Shell{Command: argv, IsLive: f.live, Stdin: input, Stdout: stdout, Stderr: stderr, Started: func() error { return nil }, Window: func() *api.WindowSize { return nil }}
	request := api.Exec{Command: argv, Live: f.live}
	switch {
	case f.tty:
		return runInTerminal(s, keys, key, shell)
	case f.interactive:
		return keys.Shell(s.Context(), []byte(key), shell)
	case !cli.IsDevice(input):
		if request.Stdin, err = io.ReadAll(io.LimitReader(input, api.ExecStdinMax+1)); err != nil {
			return 0, fmt.Errorf("cannot read the input: %w", err)
		}
		if len(request.Stdin) > api.ExecStdinMax {
			return 0, exit.Usage("the input has more than %s; give -i", output.Size(api.ExecStdinMax))
		}
	}
	return keys.Exec(s.Context(), []byte(key), request, stdout, stderr)
}
