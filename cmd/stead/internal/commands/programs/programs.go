// Package programs has stead deploy and stead programs, and the flags for a program's image and variables.
package programs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

const programsLong = `List the releases that "stead deploy" has made, and why keys could not start them. It wakes no key.

  KEYS      have run the release last; PINNED of these stay on theirs
  DUE       try it at their next start
  FAILED    could not start it
  COMMAND   follows the name and the ID of an image; after # is the message of the deploy
  ERRORS    responses with a status of 500 or more, and requests without a response, since the nodes have started`

const programsPromoteLong = `Give the newest release of a program to all keys without a fixed release, or to another share of them. A rollout that has stopped
goes on, and the keys that could not start the release try again.`

const programsDefaultLong = `Give a program to each key that is created or imported from now on without one. With '', such keys run the sidecars' own command
again. A copy gets the program of its source, and a key that a program creates gets that program.`

var programColumns = []string{"PROGRAM", "RELEASE", "STATUS", "KEYS", "PINNED", "DUE", "FAILED", "REQUESTS", "ERRORS", "CREATED", "COMMAND"}

// Command returns stead programs.
func Command() *cobra.Command {
	command := &cobra.Command{Use: "programs", Short: "List releases and their keys; promote one, or roll it back", Long: programsLong, Args: cobra.NoArgs}
	o := connection.AddFlags(command)
	command.RunE = withRollout(o, listPrograms)
	command.AddCommand(programsPromoteCommand(o), programsRollbackCommand(o), programsPruneCommand(o), programsDefaultCommand(o))
	return command
}

// listedRelease is a row of stead programs.
type listedRelease struct {
	Program string      `json:"program"`
	Release api.Release `json:"release"`
	releasecall.Count
	releasecall.Traffic
	LacksFiles bool `json:"lacks_files,omitempty"`
	IsDefault  bool `json:"default,omitempty"` // new keys get the program
}

func listPrograms(r *rollout, _ []string) (incomplete error) {
	programs, rows := r.list.Programs, []listedRelease{}
	var census releasecall.Census
	if len(programs) > 0 {
		census, incomplete = r.nodes.Census(r.session.Context())
	} else if !r.session.Out.JSON {
		r.session.Out.Say("no program is deployed; see stead deploy --help")
		return nil
	}
	t := output.Table{Header: programColumns}
	for _, program := range programs {
		for _, release := range slices.Backward(program.Releases) {
			row := listedRelease{Program: program.Name, Release: release, Count: *census.Counts.Of(program.Name, release.Number), Traffic: *census.Traffic.Of(program.Name, release.Number)}
			row.LacksFiles = incomplete == nil && release.CanRun() && slices.ContainsFunc(release.Pieces, func(p string) bool { return !slices.Contains(census.Pieces, p) })
			row.IsDefault = program.IsDefault
			rows = append(rows, row)
			t.Add(program.Name, release.Number, describeRelease(program, release), row.Keys, row.Pinned, row.Due, row.Failed, row.Requests,
				output.Percent(int(row.Errors), int(row.Requests)), output.Time(release.Created), describeCommand(release))
		}
	}
	err := r.session.Out.Print(map[string]any{"releases": rows}, func(drawn *output.Table) { *drawn = t })
	for i := 0; i < len(rows) && !r.session.Out.JSON; i++ {
		rows[i].writeProblems(r.session.Out.Stdout())
	}
	if name := r.list.Default(); name != "" && !r.session.Out.JSON {
		fmt.Fprintf(r.session.Out.Stdout(), "\nNew keys get %s.\n", name)
	}
	return errors.Join(err, incomplete)
}

func describeCommand(release api.Release) string {
	text := strings.Join(release.Command, " ")
	if release.Image != nil {
		text = fmt.Sprintf("%s (%.12s): %s", release.Image.Name, release.Image.ID, text)
	}
	return text + strings.TrimSuffix("  # "+release.Message, "  # ")
}

func (l listedRelease) writeProblems(to io.Writer) {
	if l.LacksFiles {
		fmt.Fprintf(to, "\nThe cluster lacks files of release %d of %s, so a new node cannot run it. Deploy them again.\n", l.Release.Number, l.Program)
	}
	for _, failure := range l.Failures {
		writeFailure(to, l.Program, "has not started", failure)
	}
}

// writeFailure writes what has happened to a key's release, with the program's last lines.
func writeFailure(to io.Writer, program, what string, failure releasecall.Failure) {
	fmt.Fprintf(to, "\nRelease %d of %s %s for %s: %s\n", failure.Release, program, what, output.PrintableKey(failure.Key), output.EscapeControls(failure.Reason))
	for line := range strings.Lines(failure.Output) {
		fmt.Fprintln(to, "   ", output.EscapeControls(strings.TrimSuffix(line, "\n")))
	}
}

func programsPromoteCommand(o *connection.Flags) *cobra.Command {
	var share int
	command := &cobra.Command{
		Use: "promote PROGRAM", Short: "Give a canary to all keys, or continue a rollout that has stopped", Long: programsPromoteLong, Args: cobra.ExactArgs(1),
		Example: "  stead programs promote notes --canary 25%\n  stead programs promote notes",
	}
	addCanaryFlag(command.Flags(), &share)
	cli.OmitVariables(command.Flags())
	command.RunE = withRollout(o, func(r *rollout, _ []string) error {
		release, err := r.release(0)
		if release.Share = share; err != nil {
			return err
		}
		return r.apply(api.PromoteRelease, release)
	})
	return command
}

func programsDefaultCommand(o *connection.Flags) *cobra.Command {
	command := &cobra.Command{
		Use: "default PROGRAM", Short: "Choose the program of new keys", Long: programsDefaultLong, Args: cobra.ExactArgs(1),
		Example: "  stead programs default notes\n  stead programs default ''",
	}
	command.RunE = withRollout(o, func(r *rollout, _ []string) (err error) {
		do := api.SetDefault
		if r.name == "" {
			do, r.name = api.UnsetDefault, r.list.Default()
			r.program, r.unknown = r.list.Program(r.name)
		}
		if r.name != "" {
			if err = r.changeProgram(do); err != nil {
				return err
			}
		}
		return r.session.Out.Print(map[string]string{"default": r.list.Default()}, func(t *output.Table) {
			t.Add("new keys get " + cmp.Or(r.list.Default(), "the sidecars' own command"))
		})
	})
	return command
}
