//go:build e2e && linux

package baddays

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == programArgument {
		log.Fatal(runProgram(os.Args[2], os.Args[3]))
	}
	code := m.Run()
	cluster.RemoveBinary()
	os.Exit(code)
}

// faultMin is how long a fault lasts at least. A full disk takes writes for a moment, in blocks that its files have already.
const faultMin = 10 * time.Second

// row is what one fault has cost.
type row struct {
	name     string
	outcome  outcome
	findings []api.Finding // during the fault
}

func TestBadDays(t *testing.T) {
	var rows []row
	for _, f := range faults {
		for _, where := range []string{"leader", "other"} {
			name := f.name + "/" + where
			t.Run(name, func(t *testing.T) {
				s := startSite(t, where == "leader")
				clients := startLoad(t, http.MethodPost, "http://"+s.ProxyAddrs[0]+"/tenants/", spreadKeys(t, s.Client, "t"))
				s.await("all keys to respond", clients.allRespondAfter(time.Now()))

				clients.beginCounting()
				f.begin(s.victim)
				s.await("all keys to respond during the fault", clients.allRespondAfter(time.Now().Add(faultMin)))
				findings := s.awaitFindings()
				s.followDoctor(findings)
				s.await("all keys to respond at the end", clients.allRespondAfter(time.Now()))

				rows = append(rows, row{name, clients.finish(), findings})
				s.stead("slots", "check")
			})
		}
	}
	printRows(t.Output(), rows)
}

func printRows(output io.Writer, rows []row) {
	table := tabwriter.NewWriter(output, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "fault/machine\tseconds until all keys respond\trequests\tfailed writes\tfailed reads\tthe doctor says")
	for _, r := range rows {
		o := r.outcome
		figures := fmt.Sprintf("%s\t%.1f\t%d\t%d\t%d", r.name, o.longestWait.Seconds(), o.requests, o.failedWrites, o.failedReads)
		for _, finding := range r.findings {
			fmt.Fprintf(table, "%s\t%s: %s\n", figures, finding.Level, finding.What)
			figures = "\t\t\t\t"
		}
	}
	_ = table.Flush()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
