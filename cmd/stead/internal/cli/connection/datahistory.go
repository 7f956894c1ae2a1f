package connection

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// RecordTimeout limits a write to the history.
const RecordTimeout = 15 * time.Second

// Record is a command's entry in the history, if the command changes data on the nodes. A command needs no code for it: the
// client of NodesConfig calls begin before its first write, and Flags.Run calls end.
type Record struct {
	members *client.Client
	command *cobra.Command
	out     *output.Printer

	once   sync.Once
	err    error        // why the entry was not begun
	change api.ChangeID // 0: there is no entry
	Cause  string       // instead of the command line
	Result string       // what the command has done, if it says so
	// IsOptional is for a command that loses no data, and may be urgent: it also works while the control plane has no leader.
	IsOptional bool
}

// begin puts the command into the history, once. If it returns an error, the command must change nothing.
func (r *Record) begin() error {
	r.once.Do(func() {
		begun, err := r.write(api.DataChange{Cause: historyText(cmp.Or(r.Cause, commandWords(r.command)))})
		if err != nil && r.IsOptional && api.CodeOf(err) != api.CodeForbidden {
			r.out.Say("the history will not show this command: %v", err)
			return
		}
		r.change, r.err = begun.Change, err
	})
	return r.err
}

// end adds the command's result to its entry, if it has one. err is the command's error.
func (r *Record) end(err error) {
	if r.change == 0 {
		return
	}
	result := cmp.Or(r.Result, "succeeded")
	if err != nil {
		result = "failed"
		if !errors.As(err, new(exit.Result)) {
			result += ": " + err.Error()
		}
		if r.Result != "" {
			result = r.Result + "; " + result
		}
	}
	if _, err := r.write(api.DataChange{Change: r.change, Result: historyText(result)}); err != nil {
		r.out.Say("change %d in the history lacks the result: %v", r.change, err)
	}
}

// write does not use the command's context: that has the conditions for one write, and may have ended.
func (r *Record) write(change api.DataChange) (api.ChangeResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), RecordTimeout)
	defer cancel()
	return r.members.RecordDataChange(ctx, change)
}

// commandWords returns a command line without the flags that all commands have, and without those that do not change its effect.
func commandWords(command *cobra.Command) string {
	words := append(strings.Fields(command.CommandPath())[1:], command.Flags().Args()...)
	command.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) {
		switch value := flag.Value.String(); {
		case !flag.Changed || flag.Name == "yes" || flag.Name == "parallel" || value == "false":
		case value == "true":
			words = append(words, "--"+flag.Name)
		default:
			words = append(words, fmt.Sprintf("--%s %s", flag.Name, value))
		}
	})
	return strings.Join(words, " ")
}

// historyText returns a text on one line, and within the limit.
func historyText(text string) string {
	const more = "..."
	text = strings.ToValidUTF8(strings.Join(strings.Fields(text), " "), "?")
	if len(text) <= api.DataChangeTextMax {
		return text
	}
	return strings.ToValidUTF8(text[:api.DataChangeTextMax-len(more)], "") + more
}
