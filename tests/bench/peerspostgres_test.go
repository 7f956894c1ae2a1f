//go:build bench && linux

package bench

import (
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

const nobody = 65534

// postgres runs the programs of PostgreSQL, which refuse to run as root.
type postgres struct {
	t        *testing.T
	bin, dir string
}

// startPostgres runs a primary, a synchronous standby and the service, with PostgreSQL's default settings.
func startPostgres(t *testing.T) (system, error) {
	path, err := findTool("postgres", "apt-get install postgresql and add /usr/lib/postgresql/*/bin to PATH, or conda install -c conda-forge postgresql")
	if err != nil {
		return system{}, err
	}
	p := postgres{t: t}
	if path, err = filepath.EvalSymlinks(path); err == nil {
		p.bin = filepath.Dir(path)
		p.dir, err = os.MkdirTemp("", "postgres") // others cannot enter those of the test
	}
	if err == nil && os.Geteuid() == 0 {
		err = os.Chown(p.dir, nobody, nobody)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(p.dir) })
	p.run("initdb", "--username", "bench", "--auth", "trust", filepath.Join(p.dir, "primary"))
	primary, url := p.serve("primary", "-c", "synchronous_standby_names=*")
	p.await(url, "SELECT true")
	p.run("pg_basebackup", "--dbname", url, "--write-recovery-conf", "--checkpoint", "fast", "--pgdata", filepath.Join(p.dir, "standby"))
	standby, _ := p.serve("standby")
	p.await(url, "SELECT count(*) = 1 FROM pg_stat_replication WHERE sync_state = 'sync'")
	address := cluster.FreeAddress(t)
	command := notesCommand(t, address, url)
	s := notesAt(t, address, []*cluster.Process{primary, standby, cluster.Run(t, "service", command[0], command[1:]...)})
	s.name = "PostgreSQL"
	wait.For(t, "the service", func() bool { return s.operations[0](0) == nil })
	return s, nil
}

func (p postgres) command(program string, args ...string) []string {
	command := append([]string{filepath.Join(p.bin, program)}, args...)
	if os.Geteuid() == 0 {
		command = append([]string{"setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"}, command...)
	}
	return append([]string{"env", "--chdir", p.dir}, command...)
}

func (p postgres) run(program string, args ...string) {
	command := p.command(program, args...)
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s: %v\n%s", program, err, output)
	}
}

// serve starts a server, and returns its URL. Autovacuum is off: its processes would end while their CPU time is counted.
func (p postgres) serve(name string, args ...string) (*cluster.Process, string) {
	address := cluster.FreeAddress(p.t)
	host, port, _ := net.SplitHostPort(address)
	command := p.command("postgres", append([]string{"-D", filepath.Join(p.dir, name), "-h", host, "-p", port, "-k", "", "-c", "autovacuum=off"}, args...)...)
	server := cluster.Run(p.t, name, command[0], command[1:]...)
	p.t.Cleanup(func() {
		server.Signal(syscall.SIGQUIT) // it ends its children, and frees its shared memory
		server.Ended()
	})
	return server, "postgres://bench@" + address + "/postgres?sslmode=disable"
}

// await waits until a query returns true.
func (p postgres) await(url, query string) {
	db, err := sql.Open("pgx", url)
	if err != nil {
		p.t.Fatal(err)
	}
	defer db.Close()
	wait.For(p.t, query, func() (isTrue bool) { return db.QueryRow(query).Scan(&isTrue) == nil && isTrue })
}
