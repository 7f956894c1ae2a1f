// Package simulate has stead simulate.
package simulate

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/simulate"
	"github.com/stead-io/stead/internal/terminal"
)

const simulateLong = `Compare hashing schemes: which node has each key before and after nodes are added and removed. The schemes are
modulo hashing, a ring of virtual nodes (160 points per node), rendezvous hashing, jump hashing, Maglev (a table of
65537 entries) and Stead's slots. No cluster is needed.

MOVED is the number of keys whose node has changed. RATIO is that number divided by the fewest keys that have to move
for each node to have its share; if it is below 1, new nodes have less than their share. PEAK is the highest load of
a node relative to the mean, taking weights into account. NS is the time of a lookup without hashing the key.

--file reads your own keys, one per line, each 1 to 1024 bytes long.

With --zipf or --loads, keys differ in load, and the command compares the settings balance=count and balance=load instead.
Each line of --loads has a key and a number, such as its requests per day, with a space, tab or comma between them.`

type simulateFlags struct {
	config simulate.Config
	slots  cli.SlotsFlag
	file   string
	output string
	loads  loadFlags
}

// Command returns stead simulate.
func Command() *cobra.Command {
	f := simulateFlags{
		config: simulate.Config{Nodes: 10, Add: 1, Keys: 1_000_000, Seed: 1},
		slots:  cli.SlotsFlag{Bits: api.SlotBitsDefault},
	}
	command := &cobra.Command{
		Use:   "simulate",
		Short: "Compare Stead with other hashing schemes: keys that move, and balance",
		Long:  simulateLong,
		Example: `  stead simulate --nodes 10 --add 1 --keys 1000000
  stead simulate --nodes 100 --remove 1 --add 0 --file keys.txt
  stead simulate --nodes 10 --keys 10000 --zipf 1`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error { return f.run(command) },
	}
	flags := command.Flags()
	flags.IntVar(&f.config.Nodes, "nodes", f.config.Nodes, "number of nodes before the change")
	flags.IntVar(&f.config.Add, "add", f.config.Add, "number of nodes to add")
	flags.IntVar(&f.config.Remove, "remove", f.config.Remove, "number of nodes to remove; the seed selects them")
	flags.IntVar(&f.config.Keys, "keys", f.config.Keys, "number of keys to generate")
	flags.StringVar(&f.file, "file", "", "`file` with keys to use instead of generated ones, one per line; -: stdin")
	flags.IntSliceVar(&f.config.Weights, "weights", nil, "`weights` of the first nodes, separated by commas; the others have weight 1")
	flags.Var(&f.slots, "slots", "number of slots in Stead's ring, a power of two from 256 to 65536")
	flags.Uint64Var(&f.config.Seed, "seed", f.config.Seed, "seed for the hash key and the nodes to remove")
	flags.StringVarP(&f.output, "output", "o", output.AsTable, "table or json")
	f.loads.addTo(command)
	cli.CompleteWords(command, "output", output.AsTable, output.AsJSON)
	return command
}

func (f *simulateFlags) run(command *cobra.Command) error {
	if f.output != output.AsTable && f.output != output.AsJSON {
		return exit.Usage("--output is table or json, not %q", f.output)
	}
	f.config.Bits = ring.Bits(f.slots.Bits)
	if err := f.config.Validate(); err != nil {
		return exit.AsUsage(err)
	}
	if isGiven := command.Flags().Changed; isGiven("loads") || isGiven("zipf") {
		return f.loads.run(command, f.config, f.output)
	} else if isGiven("replicas") {
		return exit.Usage("--replicas is for --loads and --zipf")
	}
	source, done, err := f.source(command)
	if err != nil {
		return err
	}
	defer done()
	progress := newPlacingProgress(command.Context(), command.ErrOrStderr())
	report, err := simulate.Run(f.config, source, simulate.Observer{Now: time.Now, Progress: progress.placed})
	progress.clear()
	if err != nil && f.file != "" && command.Context().Err() == nil {
		return fmt.Errorf("cannot read keys from %s: %w", f.file, err)
	}
	if err != nil {
		return err
	}
	if f.output == output.AsJSON {
		return output.WriteJSON(command.OutOrStdout(), report)
	}
	return printSimulation(command.OutOrStdout(), report)
}

// source returns the keys, and a function that closes their file.
func (f *simulateFlags) source(command *cobra.Command) (source simulate.Source, done func(), err error) {
	nothing := func() {}
	switch {
	case f.file == "" && f.config.Keys < 1:
		return nil, nil, exit.Usage("keys: %d is not between 1 and %d", f.config.Keys, simulate.KeysMax)
	case f.file == "":
		return simulate.GeneratedKeys(f.config), nothing, nil
	case command.Flags().Changed("keys"):
		return nil, nil, exit.Usage("--keys and --file cannot be used together")
	case f.file == "-":
		return simulate.KeysFromLines(f.config, command.InOrStdin()), nothing, nil
	}
	file, err := os.Open(f.file)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read keys: %w", err)
	}
	return simulate.KeysFromLines(f.config, file), func() { _ = file.Close() }, nil // errors of closing a file that was only read do not matter
}

func printSimulation(to io.Writer, report simulate.Report) error {
	fmt.Fprintf(to, "%s, %d added, %d removed; of %s at least %d must move (%s)\n\n",
		output.Plural(report.Nodes, "node"), report.Add, report.Remove, output.Plural(report.Keys, "key"),
		report.Minimum, output.Percent(report.Minimum, report.Keys))
	t := output.Table{Header: []string{"SCHEME", "MOVED", "SHARE", "RATIO", "PEAK BEFORE", "PEAK AFTER", "NS"}}
	for _, scheme := range report.Schemes {
		if scheme.Reason != "" {
			const none = "n/a"
			t.Add(scheme.Name, none, none, none, none, none, none)
			defer fmt.Fprintf(to, "\n%s: %s\n", scheme.Name, scheme.Reason)
			continue
		}
		ratio := "-" // nothing has to move
		if report.Minimum > 0 {
			ratio = fmt.Sprintf("%.2f", scheme.Ratio)
		}
		t.Add(scheme.Name, scheme.Moved, output.Percent(scheme.Moved, report.Keys), ratio,
			fmt.Sprintf("%.3f", scheme.PeakBefore), fmt.Sprintf("%.3f", scheme.PeakAfter), fmt.Sprintf("%.1f", scheme.Nanos))
	}
	return t.Write(to)
}

// simulateProgress shows the progress of a simulation: in place on a terminal, otherwise as a line from time to time.
type simulateProgress struct {
	ctx      context.Context
	to       io.Writer
	terminal bool
	last     time.Time
	shown    bool
}

// Times between two updates of the progress.
const (
	progressOnTerminal = 500 * time.Millisecond
	progressInLog      = 10 * time.Second
)

func newPlacingProgress(ctx context.Context, to io.Writer) *simulateProgress {
	return &simulateProgress{ctx: ctx, to: terminal.Raw(to), last: time.Now(), terminal: terminal.Is(to)}
}

// placed shows the number of keys that were processed. It returns an error if the command was interrupted.
func (p *simulateProgress) placed(keys int) error {
	interval, format := progressInLog, "%d keys placed\n"
	if p.terminal {
		interval, format = progressOnTerminal, "\r%d keys placed"
	}
	if time.Since(p.last) >= interval {
		fmt.Fprintf(p.to, format, keys)
		p.last, p.shown = time.Now(), true
	}
	return p.ctx.Err()
}

// clear removes the line from the terminal.
func (p *simulateProgress) clear() {
	if p.terminal && p.shown {
		fmt.Fprint(p.to, "\r\x1b[K")
	}
}
