package connection

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/setup"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// ClusterVariable names a stead.toml or its directory.
const ClusterVariable = "STEAD_CLUSTER"

// localTimeout is the time after which a local cluster counts as hanging.
const localTimeout = time.Second

// ReadingCommands change nothing in a cluster, whatever their flags. All others count as changing, so a new command is safe by default.
var ReadingCommands = []string{
	"alarms", "alarms show", "archive export", "archive history", "archive status", "cluster", "cluster show", "doctor", "domains", "explain",
	"export", "jobs", "jobs show", "keys", "keys erasures", "keys kept", "keys logs", "keys show", "keys sql", "keys suspended",
	"keys usage", "members", "nodes", "nodes wait", "programs", "proxies", "ring", "ring blame", "ring diff", "ring history", "ring load", "ring locate", "ring show", "ring watch",
	"services", "setup snapshot", "slots", "slots show", "snapshot save", "tokens", "top",
}

// OnlyReads reports whether a command is one of the ReadingCommands, or the subcommand list of one.
func OnlyReads(command *cobra.Command) bool {
	return slices.Contains(ReadingCommands, strings.TrimSuffix(cli.PathOf(command), " list"))
}

// foundCluster is a cluster of stead setup that a command has found by itself.
type foundCluster struct {
	directory *setup.Directory // of a stead.toml
	machine   *setup.Machine   // on which the command runs as root
	ownTLS    bool             // flags name the certificate
	setup.Access
}

// FindCluster takes the members and the certificate from a stead.toml, or else from this machine, unless --control is set. People run
// stead dev in the same directory, and a change that is meant for it must never reach their machines.
func (o *Flags) FindCluster(command *cobra.Command) (err error) {
	if command.Flags().Changed("control") {
		return nil
	}
	named, found := os.Getenv(ClusterVariable), foundCluster{ownTLS: o.TLS != cli.TLSFlags{}}
	var origin string
	var files transport.Files
	if _, err = os.Lstat(spec.FileName); named != "" || err == nil {
		if found.directory, err = OpenDirectory(); err != nil {
			return exit.WithAdvice(err, "correct that, or name a cluster with --control")
		}
		origin, _ = filepath.Abs(found.directory.Path(spec.FileName))
		found.Control, files = found.directory.Control(), found.directory.Operator()
	} else if found.machine, err = setup.ThisMachine(); err == nil {
		origin, found.Control, files = "this machine", found.machine.Control(), found.machine.Operator()
	} else {
		return nil
	}
	description := fmt.Sprintf("the cluster of %s at %s", origin, found.Control)
	if named == "" && SetupOf(command) == nil { // stead setup apply has chosen its cluster already
		switch local, address := localCluster(o.Control[0]); {
		case local == "":
		case OnlyReads(command):
			description += ", not " + local
		default:
			return exit.WithAdvice(
				fmt.Errorf("this could change two clusters: %s, and %s", local, description),
				fmt.Sprintf("for the first, set STEAD_CONTROL=%s; for the second, go to its %s, and begin the command with %s=.", address, spec.FileName, ClusterVariable),
			)
		}
	}
	command.PrintErrln("using " + description)
	RememberSetup(command, found.directory)
	if o.Control, o.found = strings.Split(found.Control, ","), found; !found.ownTLS {
		o.TLS.Files = files
	}
	return nil
}

// OpenDirectory reads the stead.toml that the environment names, or that is in the current directory.
func OpenDirectory() (*setup.Directory, error) {
	directory, err := setup.Open(cmp.Or(os.Getenv(ClusterVariable), "."))
	if err != nil {
		return nil, err
	}
	return directory, directory.LogInAs(os.Getenv(setup.UserVariable))
}

// reach opens the way to a cluster that FindCluster has found. If isQuiet is set, it asks no question.
func (o *Flags) reach(ctx context.Context, command *cobra.Command, isQuiet bool) (err error) {
	switch found := &o.found; {
	case found.machine != nil && !found.ownTLS:
		if err := transport.RenewFiles(ctx, o.TLS.Files, o.Control); err != nil {
			command.PrintErrf("warning: %v\n", err)
		}
	case found.directory != nil:
		say := func(format string, args ...any) {
			command.PrintErrln(output.EscapeControls(fmt.Sprintf(format, args...)))
		}
		caller := setup.Caller{Name: DefaultActor(), NeedsCertificate: !found.ownTLS, Say: say, IsQuiet: isQuiet}
		if found.Access, err = found.directory.Reach(ctx, caller); err != nil {
			return exit.WithAdvice(err, cmp.Or(setup.Advice(err), "see that ssh reaches the machines, and that stead setup apply has ended well"))
		}
		o.Control = strings.Split(found.Control, ",")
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
	if status, _, err := GetOnce(ctx, transport.Security{}, transport.RoleMember, usual+"/livez"); status == http.StatusOK || err != nil && ctx.Err() != nil {
		return "stead dev at " + usual, usual
	}
	here, err := os.Open(".")
	if err != nil {
		return "", ""
	}
	defer here.Close()
	holder := syscall.Flock_t{Type: syscall.F_WRLCK, Len: 1}
	if syscall.FcntlFlock(here.Fd(), syscall.F_GETLK, &holder) != nil || holder.Type == syscall.F_UNLCK {
		return "", ""
	}
	return fmt.Sprintf("stead dev in process %d", holder.Pid), "ADDRESS, as it has printed"
}

// AnnounceDev shows localCluster that stead dev runs in this directory, by a lock that ends with the process.
// It takes only the first byte, because package exposure locks later ones.
func AnnounceDev() (end func()) {
	here, err := os.Open(".")
	if err != nil {
		return func() {}
	}
	_ = syscall.FcntlFlock(here.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK, Len: 1}) // without locks, the default address still counts
	return func() { _ = here.Close() }
}

// probeResponseMax is how many bytes of a response GetOnce returns.
const probeResponseMax = 1 << 10

// GetOnce sends a request to a URL without its scheme, and returns the beginning of the response.
func GetOnce(ctx context.Context, security transport.Security, role transport.Role, url string) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, security.Scheme()+"://"+url, nil)
	if err != nil {
		return 0, nil, err
	}
	request.Close = true
	response, err := security.Transport(transport.Identity{Role: role}).RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, probeResponseMax))
	return response.StatusCode, body, err
}
