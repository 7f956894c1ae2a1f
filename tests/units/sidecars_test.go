//go:build e2e && linux

package units

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// deployment is a cluster with two services, each with a sidecar. The units and users of the services are NAME1 and NAME2.
type deployment struct {
	name  string
	kind  api.Kind
	state api.State
	// asRoot runs both as root, in different groups. The sidecar then calls chown, which the unit's filter denies.
	asRoot bool

	number int // in addresses and user ids
}

// TestSidecars runs each kind of sidecar in the unit's sandbox, while keys are written, copied, moved and set aside.
func TestSidecars(t *testing.T) {
	if !underSystemd(t) {
		return
	}
	all := []*deployment{
		{name: "plain", kind: api.KindPlain, state: api.StateNone},
		{name: "hooks", kind: api.KindHooks, state: api.StateHooks},
		{name: "memory", kind: api.KindMemory, state: api.StateManaged},
		{name: "sqlite", kind: api.KindSQLite, state: api.StateManaged},
		{name: "both", kind: api.KindSQLiteMemory, state: api.StateManaged},
		{name: "asroot", kind: api.KindSQLite, state: api.StateManaged, asRoot: true},
	}
	for i, d := range all {
		d.number = i + 1
		d.install(t, 1)
		d.install(t, 2)
	}
	run(t, "systemctl", "daemon-reload")
	t.Run("kinds", func(t *testing.T) {
		for _, d := range all {
			t.Run(d.name, func(t *testing.T) {
				t.Parallel()
				d.exercise(t)
			})
		}
	})
	restarts.check(t, "while the sidecars served")
}

// Ports of a deployment. Instance 0 has the member and the proxy.
const (
	controlPort = 7400
	nodePort    = 7500
	statePort   = 7502
	servicePort = 8000
	proxyPort   = 8080
)

func (d *deployment) address(instance, port int) string {
	return fmt.Sprintf("127.0.%d.%d:%d", d.number, instance+1, port)
}

func (d *deployment) service(instance int) string { return d.name + strconv.Itoa(instance) }
func (d *deployment) hasFiles() bool              { return d.kind.Serves(api.KindSQLite) }

// sidecar returns the name of a unit.
func (d *deployment) sidecar(instance int) string {
	if d.kind == api.KindPerKey {
		return "stead-program@" + d.service(instance)
	}
	return "stead-sidecar@" + d.service(instance)
}

// install adds the user and the unit of a service, and the settings of its sidecar.
func (d *deployment) install(t *testing.T, instance int) {
	name, id := d.service(instance), 800+10*d.number+instance
	configure(t, "/etc/group", fmt.Sprintf("%s:x:%d:", name, id))
	configure(t, "/etc/passwd", fmt.Sprintf("%s:x:%d:%[2]d::/:/usr/sbin/nologin", name, id))
	user, additions := name, "/etc/systemd/system/"+d.sidecar(instance)+".service.d"
	if d.asRoot {
		user = "root"
		write(t, additions+"/root.conf", "[Service]\nUser=root\nGroup=root\n")
	} else {
		killOnDeniedCalls(t, d.sidecar(instance))
	}
	write(t, "/etc/systemd/system/"+name+".service", fmt.Sprintf(
		"[Service]\nExecStart=/usr/local/bin/units.test\nEnvironment=%s=%s %s=%s STEAD_SIDECAR=http://%s\nRestart=always\n"+
			"User=%s\nGroup=%s\nStateDirectory=%[7]s\nWorkingDirectory=/var/lib/%[7]s\n",
		serviceVariable, d.address(instance, servicePort), kindVariable, d.kind, d.address(instance, statePort)+"/"+stateSecret, user, name))
	settings := []string{
		"STEAD_CONTROL=" + d.address(0, controlPort), "STEAD_LISTEN=" + d.address(instance, nodePort), "STEAD_TTL=10s",
		"STEAD_ADMIN_LISTEN=" + d.address(instance, nodePort+1), "STEAD_STATE_LISTEN=" + d.address(instance, statePort),
		"STEAD_STATE_SECRET=" + stateSecret,
		"STEAD_UPSTREAM=" + d.address(instance, servicePort),
		fmt.Sprint("STEAD_HOOKS=", d.kind == api.KindHooks), fmt.Sprint("STEAD_MEMORY_STATE=", d.kind.Serves(api.KindMemory)),
	}
	if d.hasFiles() {
		settings = append(settings, "STEAD_SQLITE=/var/lib/"+name+"/{key}.db", "STEAD_CACHES=false")
		run(t, "install", "-D", "-m", "644", "/tmp/systemd/stead-sidecar@.service.d/databases.conf", "-t", additions)
	}
	write(t, "/etc/stead/sidecar-"+name+".env", strings.Join(settings, "\n")+"\n")
}

// exercise moves keys from the first sidecar to the second one.
func (d *deployment) exercise(t *testing.T) {
	d.startControlAndProxy(t)
	d.join(t, 1)
	d.count(t, 1)
	d.join(t, 2)
	if d.kind == api.KindSQLite {
		d.writeWithoutSidecar(t, 2)
	}
	d.stead(t, "nodes", "wait", "--timeout", "60s")
	d.count(t, 2)
	d.refusesOtherKind(t)
	if d.state != api.StateManaged { // replicas take over by themselves
		d.stead(t, "nodes", "drain", d.service(1))
		d.stead(t, "nodes", "wait", "--timeout", "60s")
	}
	d.stop(t, 1)
	d.count(t, 3)
	if kept, _ := os.ReadDir("/var/lib/stead/sidecar-" + d.service(2) + "/set-aside"); d.kind == api.KindSQLite && len(kept) == 0 {
		t.Errorf("%s has set no file aside:\n%s", d.sidecar(2), logOf(t, d.sidecar(2)))
	}
}

// writeWithoutSidecar leaves a file that is in the way of a key's own.
func (d *deployment) writeWithoutSidecar(t *testing.T, instance int) {
	d.stead(t, "nodes", "wait", "--timeout", "60s")
	d.stop(t, instance)
	run(t, "systemctl", "start", d.service(instance))
	wait.For(t, d.service(instance), func() bool { _, err := post(d.address(instance, servicePort), countedKeys[0]); return err == nil })
	run(t, "systemctl", "start", d.sidecar(instance))
}

func (d *deployment) startControlAndProxy(t *testing.T) {
	replicas := "1"
	if d.state == api.StateManaged {
		replicas = "2"
	}
	cluster.Run(t, "c1", cluster.Binary(t), "control", "--name", "c1", "--data-dir", t.TempDir(), "--listen", d.address(0, controlPort),
		"--raft-listen", d.address(0, controlPort+1), "--state", string(d.state), "--replicas", replicas, "--slots", "256",
		"--keys", "path:/count/{key}", "--plan-delay", "100ms")
	cluster.Run(t, "p1", cluster.Binary(t), "proxy", "--id", "p1", "--data-dir", t.TempDir(), "--control", d.address(0, controlPort),
		"--listen", d.address(0, proxyPort), "--admin-listen", d.address(0, proxyPort+1))
	wait.For(t, "the proxy to listen", func() bool {
		conn, err := net.Dial("tcp", d.address(0, proxyPort))
		return err == nil && conn.Close() == nil
	})
}

func (d *deployment) stead(t *testing.T, args ...string) {
	t.Helper()
	run(t, "stead", append(args, "--control", d.address(0, controlPort))...)
}

// join starts a service and its sidecar, and waits until the sidecar has registered.
func (d *deployment) join(t *testing.T, instance int) {
	t.Helper()
	unit := d.sidecar(instance)
	run(t, "systemctl", "start", unit)
	if !wait.Within(wait.Limit, func() bool { return strings.Contains(logOf(t, unit), `"registered"`) }) {
		t.Fatalf("%s does not register:\n%s", unit, logOf(t, unit))
	}
}

// stop stops a sidecar, which must end without a failure.
func (d *deployment) stop(t *testing.T, instance int) {
	t.Helper()
	unit := d.sidecar(instance)
	run(t, "systemctl", "stop", unit)
	if result := property(t, unit, "Result"); result != "success" {
		t.Errorf("%s has stopped with %s:\n%s", unit, result, logOf(t, unit))
	}
}

// countedKeys begin with the journal modes of their databases.
var countedKeys = []string{"wal-1", "wal-2", "wal-3", "delete-1", "delete-2", "delete-3"}

// count sends a request for each key. Keys without state begin again when they move.
func (d *deployment) count(t *testing.T, want int) {
	t.Helper()
	for _, key := range countedKeys {
		var count string
		var err error
		wait.Within(wait.Limit, func() bool { // the proxy may not have the ring yet
			count, err = post(d.address(0, proxyPort), key)
			return err == nil || !strings.HasPrefix(err.Error(), "503")
		})
		if err != nil || d.state != api.StateNone && count != strconv.Itoa(want) {
			t.Fatalf("%s has %q, want %d: %v\n%s\n%s", key, count, want, err, logOf(t, d.sidecar(1)), logOf(t, d.sidecar(2)))
		}
	}
}

func post(address, key string) (string, error) {
	request, err := http.NewRequest(http.MethodPost, "http://"+address+"/count/"+key, nil)
	if err != nil {
		return "", err
	}
	return send(request)
}

// refusesOtherKind starts a node of the key-value store, which must end and stay stopped.
func (d *deployment) refusesOtherKind(t *testing.T) {
	t.Helper()
	name := d.name + "-kv"
	unit := "stead-node@" + name
	write(t, "/etc/stead/node-"+name+".env", fmt.Sprintf("STEAD_CONTROL=%s\nSTEAD_LISTEN=%s\n", d.address(0, controlPort), d.address(3, nodePort)))
	run(t, "systemctl", "start", unit)
	wait.For(t, unit+" to end", func() bool { return property(t, unit, "ActiveState") == "failed" })
	if status := property(t, unit, "ExecMainStatus"); status != "78" {
		t.Errorf("%s has ended with %s", unit, status)
	}
	wait.For(t, unit+" to say why", func() bool { return strings.Contains(logOf(t, unit), "are of kind "+d.kind.Describe()) })
}

const stateSecret = "a-secret-of-the-operator"
