package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

// topInterval is the time between two updates. The leader has new figures every second.
const topInterval = time.Second

type topFlags struct {
	window time.Duration
	count  int
}

// TopCommand returns stead top.
func TopCommand() *cobra.Command {
	f := topFlags{}
	command := &cobra.Command{
		Use:   "top",
		Short: "Show the requests now: by node and proxy, and the busiest slots and keys",
		Long: `Show the requests through all proxies: rate, errors and latency by node and proxy, and the busiest slots, with their
busiest keys if you are an operator. Nodes that respond with errors, or keep pausing, come first.

On a terminal the table is updated every second, until Ctrl-C. Otherwise, it is printed once. Latency is the time until
the node's response began. The figures are about 3 s old, and start over after an election.

Errors are requests that got a status of 500 or higher, or whose responses were cut short. Refusals for suspended keys do
not count. Latency is accurate to within 7 %, and leaves out long-running requests and long uploads. The requests of
direct clients are not included. docs/reference/doctor.md says when a node counts as failing or slow.

The command shows all services, unless --service names one. With several, each has a row below "all", and nodes and slots
are written as SERVICE/ID. A row that sums up the requests of several services has no latency.`,
		Args: cobra.NoArgs,
	}
	flags := command.Flags()
	flags.DurationVar(&f.window, "window", api.TrafficWindows[0], "time that is summed up: 10s, 1m or 10m")
	flags.IntVar(&f.count, "count", 0, "end after this number of updates; 0: never on a terminal, otherwise after one")
	cli.CompleteWords(command, "window", "10s", "1m", "10m")
	command.RunE = connection.AddFlags(command).Run(func(s *connection.Session, _ []string) error { return f.run(s) })
	return command
}

func (f *topFlags) run(s *connection.Session) error {
	if !slices.Contains(api.TrafficWindows, f.window) {
		return exit.Usage("--window is 10s, 1m or 10m, not %v", f.window)
	}
	if f.count < 0 {
		return exit.Usage("--count must not be negative")
	}
	reader := &trafficReader{session: s, window: f.window, added: map[string]*connection.Session{}}
	defer reader.close()
	screen := output.NewLiveScreen(s.Out.Stdout())
	if s.Out.JSON || !screen.IsTerminal() {
		return repeat(reader, max(f.count, 1), func(traffic serviceTraffic, err error) error {
			if err != nil {
				return err
			}
			return s.Out.Print(traffic, func(t *output.Table) { t.Rows = topRows(&traffic, unlimited) })
		})
	}
	latest, err := reader.read()
	if err != nil { // an error that is there from the beginning ends the command
		return err
	}
	screen.Open()
	defer screen.Close()
	return repeat(reader, f.count, func(traffic serviceTraffic, err error) error {
		failure := ""
		if err == nil {
			latest = traffic
		} else {
			failure, _, _ = strings.Cut(err.Error(), "\n")
		}
		screen.Draw(func(lines int) []string { return topLines(&latest, failure, lines) })
		return nil
	})
}

// repeat gets the traffic every topInterval, count times or, if that is 0, until it is interrupted.
func repeat(reader *trafficReader, count int, show func(serviceTraffic, error) error) error {
	ctx := reader.session.Context()
	return output.Repeat(ctx, topInterval, count, func() error {
		traffic, err := reader.read()
		if ctx.Err() != nil {
			return nil
		}
		return show(traffic, err)
	})
}

// unlimited is a number of lines that is never reached.
const unlimited = 1 << 30

// topLines returns what fits on a screen with a number of lines.
func topLines(traffic *serviceTraffic, failure string, lines int) []string {
	var text strings.Builder
	t := output.Table{Rows: topRows(traffic, lines)}
	_ = t.Write(&text) // a strings.Builder returns no error
	if failure != "" {
		return append([]string{failure}, strings.Split(text.String(), "\n")...)
	}
	return strings.Split(text.String(), "\n")
}

// topRows returns the summary with its services, and a section each for nodes, programs if there are any, proxies and slots. They share the lines.
func topRows(traffic *serviceTraffic, lines int) [][]string {
	s := sectionsOf(traffic)
	headings := 8 + 2*min(len(s.programs), 1)
	room := divideLines(lines-headings, len(s.nodes), len(s.proxies), len(s.slots), len(s.programs), len(s.services))
	section := func(name string) []string { return []string{name, "REQUESTS/S", "ERRORS/S", "P50", "P99"} }
	rows := [][]string{section("LAST " + topWindow(&traffic.Traffic)), topEntry{"all", s.total, "", ""}.row()}
	rows = append(rows, topEntries(s.services, room[4])...)
	rows = append(rows, []string{""}, section("NODE"))
	rows = append(rows, topEntries(s.nodes, room[0])...)
	if len(s.programs) > 0 {
		rows = append(append(rows, []string{""}, []string{"PROGRAMS ON", "AWAKE", "STARTS", "CRASHES", "MEMORY"}), s.programs[:room[3]]...)
	}
	rows = append(rows, []string{""}, section("PROXY"))
	rows = append(rows, topEntries(s.proxies, room[1])...)
	rows = append(rows, []string{""}, []string{"SLOT", "REQUESTS/S", "NODE", "KEYS"})
	for _, slot := range s.slots[:room[2]] {
		rows = append(rows, slot.row)
	}
	return rows
}

// programRows returns a row for each node that runs a program for each key.
func programRows(s *connection.Session) (rows [][]string) {
	list, _ := s.Client.Nodes(s.Context()) // an error shows in the traffic, too
	for _, node := range list.Nodes {
		if node.Load != nil && node.Load.Programs != nil && node.Status != api.NodeDown {
			p := node.Load.Programs
			rows = append(rows, []string{string(node.ID), fmt.Sprint(p.Awake), fmt.Sprint(p.Starts), fmt.Sprint(p.Crashes), output.Bytes(p.MemoryBytes)})
		}
	}
	return rows
}

// topEntry is a node or a proxy.
type topEntry struct {
	id            string
	rates         api.TrafficRates
	failing, slow string
}

func (e topEntry) row() []string {
	row := []string{e.id, formatRate(e.rates.Rate), formatRate(e.rates.Errors), formatLatency(e.rates.P50), formatLatency(e.rates.P99)}
	switch {
	case e.failing != "" && e.slow != "":
		row = append(row, "failing: "+e.failing+"; slow: "+e.slow)
	case e.failing != "":
		row = append(row, "failing: "+e.failing)
	case e.slow != "":
		row = append(row, "slow: "+e.slow)
	}
	return row
}

// topEntries returns the first rows: those of failing nodes, of slow nodes or proxies, then the busiest.
func topEntries(entries []topEntry, count int) (rows [][]string) {
	slices.SortStableFunc(entries, func(a, b topEntry) int {
		return cmp.Or(min(len(b.failing), 1)-min(len(a.failing), 1), min(len(b.slow), 1)-min(len(a.slow), 1), cmp.Compare(b.rates.Rate, a.rates.Rate))
	})
	for _, entry := range entries[:count] {
		rows = append(rows, entry.row())
	}
	return rows
}

// topWindow names the window, and how much of it there is if the leader has not led for that long.
func topWindow(traffic *api.Traffic) string {
	window, measured := time.Duration(traffic.Window), time.Duration(traffic.Measured)
	if measured < window*8/10 {
		return fmt.Sprintf("%v OF %s", measured.Round(time.Second), shortWindow(window))
	}
	return shortWindow(window)
}

// shortWindow returns 10m instead of 10m0s.
func shortWindow(window time.Duration) string { return strings.Replace(window.String(), "m0s", "m", 1) }

func formatRate(rate float64) string { return strconv.FormatFloat(rate, 'f', 1, 64) }

func formatLatency(milliseconds float64) string {
	if milliseconds == 0 {
		return "-"
	}
	return strconv.FormatFloat(milliseconds, 'f', 1, 64) + " ms"
}

// keysOfSlot lists the busiest keys of a slot, with their rates.
func keysOfSlot(traffic *api.Traffic, slot api.Slot) string {
	var keys []string
	for _, key := range traffic.Keys {
		if key.Slot == slot {
			keys = append(keys, fmt.Sprintf("%s (%s)", output.PrintableKey(key.Key), formatRate(key.Rate)))
		}
	}
	return strings.Join(keys, ", ")
}

// divideLines divides a number of lines among sections that have a number of rows each. A short one leaves its rest to the others.
func divideLines(lines int, rows ...int) []int {
	given := make([]int, len(rows))
	for more := true; more; {
		more = false
		for i := range rows {
			if given[i] < rows[i] && lines > 0 {
				given[i]++
				lines--
				more = true
			}
		}
	}
	return given
}
