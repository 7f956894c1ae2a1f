//go:build e2e && linux

package install

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
	"github.com/stead-io/stead/tests/wait"
)

// image is what .ci/release/Containerfile says.
type image struct {
	root       string
	user       int
	entrypoint []string
}

// TestImage runs the containers of docs/reference/by-hand.md with crun: an unprivileged user, a read-only root with nothing but the binary,
// and volumes for data and certificates.
func TestImage(t *testing.T) {
	if _, err := exec.LookPath("crun"); err != nil {
		t.Skipf("crun is not installed: %v", err)
	}
	cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return
	}
	network(t, 0, "link set lo up", "address add 10.0.0.1/32 dev lo")
	mount(t, "cgroup2", "/sys/fs/cgroup", "cgroup2", "") // crun refuses a mix of both versions
	i := buildImage(t)
	dir := t.TempDir()
	stead := func(args ...string) string {
		t.Helper()
		command := exec.Command(cluster.Binary(t), args...)
		command.Dir = dir
		command.Env = append(os.Environ(), "STEAD_CONTROL=10.0.0.1:7400", "STEAD_TLS_DIR=ann")
		return output(t, command)
	}
	stead("pki", "init")
	for _, owner := range [][]string{{"member", "c1"}, {"node", "n1"}, {"proxy", "p1"}} {
		stead("pki", "issue", owner[0], owner[1], "--out", "tls")
	}
	stead("pki", "issue", "operator", "ann", "--out", "ann")
	i.own(t, filepath.Join(dir, "tls"))

	script := strings.ReplaceAll(section(t, "reference/by-hand.md", "Container image")[0], "\\\n", " ")
	for line := range strings.Lines(script) {
		if options, isRun := strings.CutPrefix(line, "podman run "); isRun {
			for _, process := range []string{"control", "node --id n1", "proxy"} { // the page shows the first
				own := strings.NewReplacer("control --data-dir", process+" --data-dir", "control", strings.Fields(process)[0])
				i.run(t, dir, strings.Fields(own.Replace(options)))
			}
		}
	}
	const value = "hello"
	wait.NoError(t, func() error {
		_, err := request("PUT", "http://10.0.0.1:8080/kv/greeting", value)
		return err
	})
	if got, err := request("GET", "http://10.0.0.1:8080/kv/greeting", ""); err != nil || got != value {
		t.Fatalf("through the proxy: %q, %v", got, err)
	}
	i.own(t, filepath.Join(dir, "ann"))
	operator := []string{"STEAD_CONTROL=10.0.0.1:7400", "STEAD_TLS_DIR=/ann"}
	t.Log(i.output(t, dir, operator, "nodes"))
	doctor, _ := i.command(t, operator, map[string]string{"/ann": filepath.Join(dir, "ann")}, "doctor").CombinedOutput() // it warns: there is one member
	if !strings.Contains(string(doctor), "1 respond") {
		t.Errorf("stead doctor: %s", doctor)
	}
	i.output(t, dir, nil, "pki", "init", "--dir", "/ann/pki")
}

// buildImage makes the image's root by the instructions of the Containerfile.
func buildImage(t *testing.T) (i image) {
	t.Helper()
	i.root = filepath.Join(t.TempDir(), "root")
	context := t.TempDir()
	makeDirs(t, i.root, filepath.Join(context, "linux-"+runtime.GOARCH), filepath.Join(context, "data"))
	for name, source := range map[string]string{"stead": cluster.Binary(t), "LICENSE": "../../LICENSE"} {
		copyFile(t, source, filepath.Join(context, "linux-"+runtime.GOARCH, name))
	}
	for line := range strings.Lines(readFile(t, "../../.ci/release/Containerfile")) {
		words := strings.Fields(strings.ReplaceAll(line, "${TARGETARCH}", runtime.GOARCH))
		if len(words) == 0 {
			continue
		}
		switch words[0] {
		case "COPY":
			target := filepath.Join(i.root, words[len(words)-1])
			makeDirs(t, filepath.Dir(target))
			output(t, exec.Command("cp", "-r", filepath.Join(context, words[len(words)-2]), target))
			if _, owner, found := strings.Cut(words[1], "--chown="); found {
				output(t, exec.Command("chown", "-R", owner, target))
			}
		case "USER":
			user, _, _ := strings.Cut(words[1], ":")
			i.user, _ = strconv.Atoi(user)
		case "ENTRYPOINT":
			if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "ENTRYPOINT")), &i.entrypoint); err != nil {
				t.Fatal(err)
			}
		}
	}
	if i.user == 0 || len(i.entrypoint) == 0 {
		t.Fatalf("the image is %+v", i)
	}
	return i
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	output(t, exec.Command("cp", from, to))
}

// own gives a directory to the container's user.
func (i image) own(t *testing.T, path string) {
	t.Helper()
	output(t, exec.Command("chown", "-R", fmt.Sprintf("%d:%[1]d", i.user), path))
}

// run starts a container with the options of podman run. It ends with the test.
func (i image) run(t *testing.T, dir string, options []string) {
	t.Helper()
	var environment []string
	volumes := map[string]string{}
	var args []string
	for at, option := range options {
		switch {
		case option == "--env-file":
			for line := range strings.Lines(readFile(t, filepath.Join("../../docs/systemd", filepath.Base(options[at+1])))) {
				if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "#") {
					environment = append(environment, line)
				}
			}
		case option == "--volume":
			volume := strings.Split(options[at+1], ":")
			source := filepath.Join(dir, filepath.Base(volume[0]))
			makeDirs(t, source)
			i.own(t, source)
			volumes[volume[1]] = source
		case strings.HasPrefix(option, "stead:"):
			args = options[at+1:]
		}
	}
	if len(args) == 0 || len(volumes) != 2 || len(environment) == 0 {
		t.Fatalf("podman run %v: %v, %v, %v", options, args, volumes, environment)
	}
	// A cluster of one member.
	environment = append(environment, "STEAD_EXPECT=1", "STEAD_JOIN=10.0.0.1:7400", "STEAD_CONTROL=10.0.0.1:7400")
	container := i.command(t, environment, volumes, args...)
	log := new(strings.Builder)
	container.Stdout, container.Stderr = log, log
	if err := container.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = container.Process.Signal(os.Interrupt)
		_ = container.Wait()
		if t.Failed() {
			t.Logf("--- stead %s ---\n%s", args[0], log.String())
		}
	})
}

// output runs a command of stead in a container that has the operator's certificate in /ann.
func (i image) output(t *testing.T, dir string, environment []string, args ...string) string {
	t.Helper()
	return output(t, i.command(t, environment, map[string]string{"/ann": filepath.Join(dir, "ann")}, args...))
}

// command returns crun with a container in the network of the test.
func (i image) command(t *testing.T, environment []string, volumes map[string]string, args ...string) *exec.Cmd {
	t.Helper()
	type object map[string]any
	mounts := []object{
		{"destination": "/proc", "type": "proc", "source": "proc"},
		{"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": []string{"nosuid", "mode=755"}},
	}
	for target, source := range volumes {
		mounts = append(mounts, object{"destination": target, "type": "bind", "source": source, "options": []string{"rbind", "rw"}})
	}
	bundle := t.TempDir()
	root := filepath.Join(bundle, "root") // its own: crun makes mount points in it, and fails if another crun makes them at the same time
	output(t, exec.Command("cp", "-al", i.root, root))
	config := object{
		"ociVersion": "1.0.2",
		"root":       object{"path": root, "readonly": true},
		"mounts":     mounts,
		"process": object{
			"user": object{"uid": i.user, "gid": i.user}, "cwd": "/", "noNewPrivileges": true, "capabilities": object{},
			"args": append(i.entrypoint[:len(i.entrypoint):len(i.entrypoint)], args...), "env": append([]string{"PATH=/usr/bin"}, environment...),
		},
		"linux": object{"namespaces": []object{{"type": "mount"}, {"type": "pid"}, {"type": "ipc"}}},
	}
	content, err := json.Marshal(config)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(bundle, "config.json"), string(content))
	return exec.Command("crun", "--cgroup-manager=disabled", "--root", filepath.Join(bundle, "state"), "run", "--bundle", bundle, filepath.Base(filepath.Dir(bundle))+"-"+args[0])
}
