//go:build e2e && linux

package units

import (
	"context"
	"fmt"
	"net/http"
	"os"
	signals "os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/api"
)

// programArgument makes this program a counter for one key.
const programArgument = "count for one key"

// serveProgram counts in a database, and in a file that it writes only at SIGTERM.
func serveProgram(address, dir string) error {
	ctx, cancel := signals.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	if err := os.Chdir(dir); err != nil {
		return err
	}
	if err := callAsInDocker(); err != nil {
		return err
	}
	saved, _ := os.ReadFile("saved") // a new key has none
	http.HandleFunc("/count/{key}", func(w http.ResponseWriter, r *http.Request) {
		if count, err := countInFile(r.PathValue("key")); err != nil || count != len(saved)+1 {
			http.Error(w, fmt.Sprintf("the database has %d, the file %d: %v", count, len(saved), err), http.StatusInternalServerError)
		} else {
			saved = append(saved, '+')
			fmt.Fprint(w, count)
		}
	})
	server := &http.Server{Addr: address}
	go func() { _ = server.ListenAndServe() }() // the sidecar reports a program that does not listen
	<-ctx.Done()
	if err := server.Shutdown(context.Background()); err != nil {
		return err
	}
	time.Sleep(100 * time.Millisecond) // a SIGKILL would come first
	return os.WriteFile("saved", saved, 0o644)
}

// callAsInDocker makes calls that Docker allows, and that systemd's usual rules forbid. None changes anything: most have invalid
// arguments, and the others only read.
func callAsInDocker() error {
	const invalid = ^uintptr(0)
	for _, number := range []uintptr{
		unix.SYS_MINCORE, unix.SYS_PKEY_FREE, unix.SYS_ADJTIMEX, unix.SYS_CLOCK_ADJTIME, unix.SYS_FANOTIFY_MARK, unix.SYS_MEMFD_SECRET,
		unix.SYS_PROCESS_MRELEASE, unix.SYS_PTRACE, unix.SYS_PERSONALITY,
	} {
		if _, _, errno := unix.Syscall(number, invalid, invalid, invalid); errno == unix.EPERM {
			return fmt.Errorf("the system call %d is forbidden", number)
		}
	}
	return nil
}

// TestProgramForEachKey runs programs in sandboxes, under the unit's rules. What they save at SIGTERM survives a join, and the stop of
// their unit.
func TestProgramForEachKey(t *testing.T) {
	if !underSystemd(t) {
		return
	}
	d := &deployment{name: "n", kind: api.KindPerKey, state: api.StateManaged, number: 1}
	version, _ := landlock.LandlockGetABIVersion() // 0 without Landlock
	for instance := 1; instance <= 2; instance++ {
		write(t, "/etc/stead/program-"+d.service(instance)+".env", strings.Join([]string{
			fmt.Sprintf(`COMMAND="/usr/local/bin/units.test '%s' 127.0.0.1:{port} {data}"`, programArgument),
			"STEAD_CONTROL=" + d.address(0, controlPort), "STEAD_LISTEN=" + d.address(instance, nodePort), "STEAD_TTL=10s",
			"STEAD_ADMIN_LISTEN=" + d.address(instance, nodePort+1), fmt.Sprint("STEAD_CONFINE=", version >= 6), "STEAD_SANDBOX=true", "",
		}, "\n"))
		killOnDeniedCalls(t, d.sidecar(instance))
	}
	giveArchiveSecrets(t, "stead-program@")
	run(t, "systemctl", "daemon-reload")
	d.startControlAndProxy(t)
	d.join(t, 1)
	checkArchiveSecrets(t, d.sidecar(1))
	d.stead(t, append([]string{"keys", "create"}, countedKeys...)...)
	d.count(t, 1)
	d.join(t, 2)
	d.stead(t, "nodes", "wait", "--timeout", "60s")
	d.count(t, 2)
	d.stop(t, 1)
	d.count(t, 3)
	restarts.check(t, "while the programs served")
}
