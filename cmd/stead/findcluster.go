package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// clusterVariable names a stead.toml or its directory.
const clusterVariable = "STEAD_CLUSTER"

// localTimeout is the time after which a local cluster counts as hanging.
const localTimeout = time.Second

// readingCommands change nothing in a cluster, whatever their flags. All others count as changing, so a new command is safe by default.
var readingCommands = []string{
	"alarms", "alarms show", "archive export", "archive history", "archive status", "cluster", "cluster show", "doctor", "domains", "explain",
	"export", "jobs", "jobs list", "jobs show", "keys", "keys erasures", "keys kept", "keys logs", "keys show", "keys sql", "keys suspended", "members",
	"nodes", "nodes wait", "programs", "proxies", "ring", "ring diff", "ring history", "ring load", "ring locate", "ring show", "ring watch",
	"slots", "slots show", "snapshot save", "top",
}

// findCluster takes the members and the certificate from a stead.toml, unless --control is set. People run stead dev in the same
// directory, and a change that is meant for it must never reach their machines.
func (o *clientFlags) findCluster(command *cobra.Command) error {
	named := os.Getenv(clusterVariable)
	if _, err := os.Lstat(spec.FileName); command.Flags().Changed("control") || named == "" && err != nil {
		return nil
	}
	directory, err := setup.Open(cmp.Or(named, "."))
	if err != nil {
		return advisedError{err, "correct that, or name a cluster with --control"}
	}
	file, _ := filepath.Abs(directory.Path(spec.FileName))
	found := fmt.Sprintf("the cluster of %s at %s", file, directory.Control())
	if named == "" {
		switch local, address := localCluster(o.control[0]); {
		case local == "":
		case slices.Contains(readingCommands, strings.TrimPrefix(command.CommandPath(), "stead ")):
			found += ", not " + local
		default:
			return advisedError{
				fmt.Errorf("this could change two clusters: %s, and %s", local, found),
				fmt.Sprintf("for the first, set STEAD_CONTROL=%s; for the second, begin the command with %s=.", address, clusterVariable),
			}
		}
	}
	command.PrintErrln("using " + found)
	o.control, o.isFromFile = strings.Split(directory.Control(), ","), true
	if o.tls == (tlsFlags{}) {
		o.tls.files = directory.Operator()
	}
	return nil
}

// localCluster describes a stead dev that responds or hangs at the default address, or that runs in this directory with other ports.
func localCluster(usual string) (description, address string) {
	ctx, cancel := context.WithTimeout(context.Background(), localTimeout)
	defer cancel()
	if status, _, err := getOnce(ctx, transport.Security{}, transport.RoleMember, usual+"/livez"); status == http.StatusOK || err != nil && ctx.Err() != nil {
		return "stead dev at " + usual, usual
	}
	here, err := os.Open(".")
	if err != nil {
		return "", ""
	}
	defer here.Close()
	holder := syscall.Flock_t{Type: syscall.F_WRLCK}
	if syscall.FcntlFlock(here.Fd(), syscall.F_GETLK, &holder) != nil || holder.Type == syscall.F_UNLCK {
		return "", ""
	}
	return fmt.Sprintf("stead dev in process %d", holder.Pid), "ADDRESS, as it has printed"
}

// announceDev shows localCluster that stead dev runs in this directory, by a lock that ends with the process.
func announceDev() (end func()) {
	here, err := os.Open(".")
	if err != nil {
		return func() {}
	}
	_ = syscall.FcntlFlock(here.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK}) // without locks, the default address still counts
	return func() { _ = here.Close() }
}
