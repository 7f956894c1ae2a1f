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
	"export", "jobs", "jobs show", "keys", "keys erasures", "keys kept", "keys logs", "keys show", "keys sql", "keys suspended",
	"keys usage", "members", "nodes", "nodes wait", "programs", "proxies", "ring", "ring blame", "ring diff", "ring history", "ring load", "ring locate", "ring show", "ring watch",
	"setup snapshot", "slots", "slots show", "snapshot save", "tokens", "top",
}

// onlyReads reports whether a command is one of the readingCommands, or the subcommand list of one.
func onlyReads(command *cobra.Command) bool {
	return slices.Contains(readingCommands, strings.TrimSuffix(pathOf(command), " list"))
}

// foundCluster is a cluster of stead setup that a command has found by itself.
type foundCluster struct {
	directory *setup.Directory // of a stead.toml
	machine   *setup.Machine   // on which the command runs as root
	ownTLS    bool             // flags name the certificate
	setup.Access
}

// findCluster takes the members and the certificate from a stead.toml, or else from this machine, unless --control is set. People run
// stead dev in the same directory, and a change that is meant for it must never reach their machines.
func (o *clientFlags) findCluster(command *cobra.Command) (err error) {
	if command.Flags().Changed("control") {
		return nil
	}
	named, found := os.Getenv(clusterVariable), foundCluster{ownTLS: o.tls != tlsFlags{}}
	var origin string
	var files transport.Files
	if _, err = os.Lstat(spec.FileName); named != "" || err == nil {
		if found.directory, err = openDirectory(); err != nil {
			return advisedError{err, "correct that, or name a cluster with --control"}
		}
		origin, _ = filepath.Abs(found.directory.Path(spec.FileName))
		found.Control, files = found.directory.Control(), found.directory.Operator()
	} else if found.machine, err = setup.ThisMachine(); err == nil {
		origin, found.Control, files = "this machine", found.machine.Control(), found.machine.Operator()
	} else {
		return nil
	}
	description := fmt.Sprintf("the cluster of %s at %s", origin, found.Control)
	if named == "" && setupOf(command) == nil { // stead setup apply has chosen its cluster already
		switch local, address := localCluster(o.control[0]); {
		case local == "":
		case onlyReads(command):
			description += ", not " + local
		default:
			return advisedError{
				fmt.Errorf("this could change two clusters: %s, and %s", local, description),
				fmt.Sprintf("for the first, set STEAD_CONTROL=%s; for the second, go to its %s, and begin the command with %s=.", address, spec.FileName, clusterVariable),
			}
		}
	}
	command.PrintErrln("using " + description)
	rememberSetup(command, found.directory)
	if o.control, o.found = strings.Split(found.Control, ","), found; !found.ownTLS {
		o.tls.files = files
	}
	return nil
}

// openDirectory reads the stead.toml that the environment names, or that is in the current directory.
func openDirectory() (*setup.Directory, error) {
	directory, err := setup.Open(cmp.Or(os.Getenv(clusterVariable), "."))
	if err != nil {
		return nil, err
	}
	return directory, directory.LogInAs(os.Getenv(setup.UserVariable))
}

// reach opens the way to a cluster that findCluster has found. If isQuiet is set, it asks no question.
func (o *clientFlags) reach(ctx context.Context, command *cobra.Command, isQuiet bool) (err error) {
	switch found := &o.found; {
	case found.machine != nil && !found.ownTLS:
		if err := transport.RenewFiles(ctx, o.tls.files, o.control); err != nil {
			command.PrintErrf("warning: %v\n", err)
		}
	case found.directory != nil:
		say := func(format string, args ...any) { command.PrintErrln(escapeControls(fmt.Sprintf(format, args...))) }
		caller := setup.Caller{Name: defaultActor(), NeedsCertificate: !found.ownTLS, Say: say, IsQuiet: isQuiet}
		if found.Access, err = found.directory.Reach(ctx, caller); err != nil {
			return advisedError{err, cmp.Or(setup.Advice(err), "see that ssh reaches the machines, and that stead setup apply has ended well")}
		}
		o.control = strings.Split(found.Control, ",")
	}
	return nil
}

func (f foundCluster) close() {
	if f.Gateway != nil {
		f.Gateway.Close()
	}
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
