package simulate

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/simulate"
)

// loadFlags are the flags of stead simulate that give keys a load.
type loadFlags struct {
	file     string
	zipf     float64
	replicas int
}

func (f *loadFlags) addTo(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&f.file, "loads", "", "`file` with a key and its load on each line; -: stdin")
	flags.Float64Var(&f.zipf, "zipf", 0, "give the generated keys loads by Zipf's law with this `exponent`, such as 1")
	flags.IntVar(&f.replicas, "replicas", 2, "replicas of each slot, with --loads or --zipf")
}

func (f *loadFlags) check(isGiven func(flag string) bool, config simulate.Config) error {
	switch {
	case isGiven("loads") && (isGiven("zipf") || isGiven("keys")) || isGiven("file") || isGiven("add") || isGiven("remove"):
		return exit.Usage("--loads and --zipf go neither with each other nor with --file, --add or --remove, and --loads not with --keys")
	case isGiven("zipf") && !(f.zipf >= 0 && f.zipf <= simulate.ZipfMax):
		return exit.Usage("--zipf: %v is not between 0 and %d", f.zipf, simulate.ZipfMax)
	case config.Keys < 1:
		return exit.Usage("keys: %d is not between 1 and %d", config.Keys, simulate.KeysMax)
	case f.replicas < 1 || f.replicas > api.ReplicasMax:
		return exit.Usage("--replicas: %d is not between 1 and %d", f.replicas, api.ReplicasMax)
	}
	return nil
}

// run compares the two values of the setting balance.
func (f *loadFlags) run(command *cobra.Command, config simulate.Config, format string) error {
	if err := f.check(command.Flags().Changed, config); err != nil {
		return err
	}
	progress := newPlacingProgress(command.Context(), command.ErrOrStderr())
	loads, err := f.read(command, config, simulate.Observer{Now: time.Now, Progress: progress.placed})
	if progress.clear(); err != nil {
		return err
	}
	report := simulate.Balance(config, f.replicas, loads)
	if format == output.AsJSON {
		return output.WriteJSON(command.OutOrStdout(), report)
	}
	return printBalance(command.OutOrStdout(), report)
}

func (f *loadFlags) read(command *cobra.Command, config simulate.Config, observer simulate.Observer) (*simulate.Loads, error) {
	if !command.Flags().Changed("loads") {
		return simulate.ZipfLoads(config, f.zipf, observer)
	}
	source := command.InOrStdin()
	if f.file != "-" {
		file, err := os.Open(f.file)
		if err != nil {
			return nil, fmt.Errorf("cannot read loads: %w", err)
		}
		defer file.Close()
		source = file
	}
	loads, err := simulate.LoadsFromLines(config, source, observer)
	if err != nil {
		return nil, fmt.Errorf("cannot read loads from %s: %w", f.file, err)
	}
	return loads, nil
}

func printBalance(to io.Writer, report simulate.LoadReport) error {
	fmt.Fprintf(to, "%s, %s, %s; the busiest slot has %.2f times a node's share\n\n",
		output.Plural(report.Nodes, "node"), output.Plural(report.Replicas, "replica"), output.Plural(report.Keys, "key"), report.Bound)
	t := output.Table{Header: []string{"BALANCE", "PEAK", "ROUNDS", "TO FOLLOWERS", "COPIED"}}
	t.Add(api.BalanceCount, fmt.Sprintf("%.3f", report.Count), 0, 0, 0)
	t.Add(api.BalanceLoad, fmt.Sprintf("%.3f", report.Load), report.Rounds, report.Switched, report.Copied)
	return t.Write(to)
}
