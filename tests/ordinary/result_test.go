//go:build e2e && linux

package ordinary

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// result is what the tables say about a program.
type result struct {
	program    string
	rounds     int     // that have ended
	traffic    traffic // to the cluster
	alone      cost
	nodes      cost // of the three sidecars, without the program
	others     cost // of the members and the proxy
	complaints complaints
}

func printCosts(out io.Writer, results []*result) {
	table := newTable(out)
	defer table.Flush()
	fmt.Fprintln(table, "\tclients\talone\t\t\t\tnodes\t\t\t\tothers\t\t")
	const costColumns = "read\twritten\tto disk\tCPU\t"
	fmt.Fprintln(table, "MB, s\tsent\t"+costColumns+costColumns+"to disk\tCPU\t")
	for _, r := range results {
		fmt.Fprintf(table, "%s\t%.1f\t", r.program, megabytes(r.traffic.sentBytes))
		for _, c := range []cost{r.alone, r.nodes} {
			fmt.Fprintf(table, "%.1f\t%.1f\t", megabytes(c.readBytes), megabytes(c.writtenBytes))
			fmt.Fprintf(table, "%.1f\t%.1f\t", megabytes(c.diskBytes), c.cpu.Seconds())
		}
		fmt.Fprintf(table, "%.1f\t%.1f\t\n", megabytes(r.others.diskBytes), r.others.cpu.Seconds())
	}
}

func printComplaints(out io.Writer, results []*result) {
	table := newTable(out)
	defer table.Flush()
	fmt.Fprint(table, "\trounds\trequests\tslowest, s\t")
	for _, kind := range complaintKinds {
		fmt.Fprintf(table, "%s\t", kind)
	}
	fmt.Fprintln(table)
	for _, r := range results {
		fmt.Fprintf(table, "%s\t%d\t%d\t%.1f\t", r.program, r.rounds, r.traffic.requests, r.traffic.slowest.Seconds())
		for _, kind := range complaintKinds {
			fmt.Fprintf(table, "%d\t", r.complaints.count(kind))
		}
		fmt.Fprintln(table)
	}
}

func newTable(out io.Writer) *tabwriter.Writer {
	fmt.Fprintln(out)
	return tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
}

func megabytes(bytes int64) float64 { return float64(bytes) / 1e6 }
