//go:build bench && linux

package bench

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// libraryBuild is a version of Stead.
type libraryBuild struct{ binary, source string }

// libraryProgram returns the arguments of env(1) that run a service of testdata/libraries at an address.
type libraryProgram func(address string) []string

// libraryLanguage has the same service as the others.
type libraryLanguage struct {
	name    string
	isNode  bool // the service needs no sidecar
	prepare func(t *testing.T, source string) libraryProgram
}

var libraryLanguages = []libraryLanguage{{"go", true, prepareGo}, {"node", false, prepareNode}, {"python", false, preparePython}}

// libraryBuilds returns the release and this build.
func libraryBuilds(t *testing.T) []libraryBuild {
	return []libraryBuild{
		{cluster.BinaryOf(t, *librariesRelease), cluster.SourceOf(t, *librariesRelease)},
		{cluster.Binary(t), cluster.Root(t)},
	}
}

func libraryFile(t *testing.T, name string) string {
	return filepath.Join(cluster.Root(t), "tests/bench/testdata/libraries", name)
}

func prepareGo(t *testing.T, source string) libraryProgram {
	binary := filepath.Join(t.TempDir(), "service")
	runIn(t, source, "go", "build", "-o", binary, libraryFile(t, "service.go"))
	return func(address string) []string { return []string{"ADDRESS=" + address, binary} }
}

func prepareNode(t *testing.T, source string) libraryProgram {
	example := filepath.Join(cluster.Root(t), "examples/sessions-express") // has Express and its sessions
	if _, err := os.Stat(example + "/node_modules"); err != nil {
		runIn(t, example, "npm", "ci", "--no-audit", "--no-fund")
	}
	return func(address string) []string {
		return []string{"ADDRESS=" + address, "LIBRARY=" + source + "/api/js", "NODE_PATH=" + example + "/node_modules", "NODE_ENV=production",
			"node", libraryFile(t, "service.cjs")}
	}
}

func preparePython(t *testing.T, source string) libraryProgram {
	runIn(t, source, *librariesPython, "-c", "import flask, gunicorn, requests")
	return func(address string) []string {
		return []string{"PYTHONPATH=" + source + "/api/python:" + libraryFile(t, ""), "PYTHONDONTWRITEBYTECODE=1",
			*librariesPython, "-m", "gunicorn", "--threads", "8", "--keep-alive", "75", "--bind", address, "service:app"}
	}
}

func runIn(t *testing.T, dir string, words ...string) {
	command := exec.Command(words[0], words[1:]...)
	command.Dir = dir
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", words, err, output)
	}
}

// start runs the program outside of any cluster, and returns its base URL.
func (p libraryProgram) start(t *testing.T, variables ...string) (*cluster.Process, string) {
	address := cluster.FreeAddress(t)
	process := cluster.Run(t, "service", "env", append(variables, p(address)...)...)
	wait.NoError(t, func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return process, "http://" + address
}

// librarySide is a service without Stead, or on the cluster of one build.
type librarySide struct {
	url       string // for clients without a library
	callerURL string // of the program that has the direct client
	calledURL string // that this program gets
	servers   []*cluster.Process
	caller    *cluster.Process
}

func startWithoutStead(t *testing.T, program libraryProgram) *librarySide {
	server, url := program.start(t)
	caller, callerURL := program.start(t)
	return &librarySide{url: url, callerURL: callerURL, calledURL: url, servers: []*cluster.Process{server}, caller: caller}
}

// startOnStead starts a member, a proxy, two nodes with two replicas, and a direct client.
func startOnStead(t *testing.T, language libraryLanguage, program libraryProgram, binary string) *librarySide {
	c := cluster.Start(t, cluster.Options{Members: 1, Proxies: 1, State: api.StateManaged, Replicas: 2, Binary: binary,
		ControlArgs: []string{"--keys", "path:/keys/{key}/", "--slots", "256", "--plan-delay", "500ms"}})
	side := &librarySide{url: "http://" + c.ProxyAddrs[0], calledURL: "http://service", servers: slices.Clone(c.Proxies)}
	for i := range 2 {
		id, address := fmt.Sprint("n", i+1), cluster.FreeAddress(t)
		words := slices.Concat([]string{binary, "sidecar", "--id", id, "--listen", cluster.FreeAddress(t), "--control", c.APIs[0], "--data-dir", c.Dir(id),
			"--memory-state", "--health", "", "--upstream", address, "--", "env"}, program(address))
		if language.isNode {
			words = append(program(address), id, c.APIs[0], c.Dir(id))
		}
		node := c.RunNode(t, id, "env", words...)
		t.Cleanup(func() { killFamily(node) })
		side.servers = append(side.servers, node)
	}
	c.Settle()
	side.caller, side.callerURL = program.start(t, "MEMBERS="+c.APIs[0])
	return side
}

// familyOf returns the ids of processes, and of all that they have started.
func familyOf(processes ...*cluster.Process) (pids []int) {
	for _, process := range processes {
		pids = append(pids, process.PID())
	}
	for i := 0; i < len(pids); i++ {
		pids = append(pids, cluster.ChildrenOf(pids[i])...)
	}
	return pids
}

// killFamily ends a sidecar and all that it has started: the workers of gunicorn would outlast it.
func killFamily(sidecar *cluster.Process) {
	sidecar.ExpectEnd()
	for _, pid := range familyOf(sidecar) {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
}
