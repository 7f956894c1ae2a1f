package keys

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/term"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/keyclient"
	"github.com/stead-io/stead/internal/terminal"
)

// plainScreen undoes what a full-screen program that was killed may have set: margins, the second screen, reports of the mouse, the
// focus and pastes, the modes of keys, a hidden cursor, and colours.
const plainScreen = "\x1b7\x1b[r\x1b[?1049l\x1b[?1;1000;1002;1003;1004;1006;2004l\x1b>\x1b[?25h\x1b[m\r\n"

// runInTerminal gives a command a terminal that mirrors this one. It is raw while the command runs, and shows its output unescaped.
func runInTerminal(s *connection.Session, keys keyclient.Client, key string, shell keyclient.Shell) (status int, err error) {
	input, _ := shell.Stdin.(*os.File)
	local := int(input.Fd()) // -1 for nil
	before, err := term.GetState(local)
	if err != nil {
		return 0, exit.Usage("-t needs a terminal as its input; for a pipe or a file, give only -i")
	}
	ctx, stop := signal.NotifyContext(s.Context(), syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGPIPE)
	defer stop()
	restore := func() { _ = term.Restore(local, before) } // the terminal may be gone
	defer restore()
	defer context.AfterFunc(ctx, restore)() // the output may be blocked, and a second signal ends the process

	shell.Term, shell.Stdout, shell.Resized = os.Getenv("TERM"), terminal.Raw(s.Out.Stdout()), make(chan os.Signal, 1)
	signal.Notify(shell.Resized, syscall.SIGWINCH)
	defer signal.Stop(shell.Resized)
	shell.Window = func() *api.WindowSize {
		columns, rows := terminal.Size(input)
		return &api.WindowSize{Rows: uint16(rows), Columns: uint16(columns)}
	}
	greeting := "%s: requests and alarms wait until you exit. Then your writes are kept; a broken connection, a move or %.0f idle minutes undo them."
	if shell.IsLive {
		greeting = "%s: its program keeps serving, and your writes count at once. A move or %.0f idle minutes end this shell."
	}
	hasStarted := false
	shell.Started = func() error {
		s.Out.Say(greeting, output.PrintableKey(api.EncodeKey([]byte(key))), api.ShellIdleMax.Minutes())
		_, err := term.MakeRaw(local)
		hasStarted = true
		return err
	}
	if status, err = keys.Shell(ctx, []byte(key), shell); err != nil && hasStarted && terminal.Is(shell.Stdout) {
		fmt.Fprint(shell.Stdout, plainScreen)
	}
	return status, err
}
