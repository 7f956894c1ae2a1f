//go:build e2e && linux

package e2e

import (
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// TestTenantsShareNothingUnbounded: a program gets only its own port, a part of the inotify quotas, no keyring, and no capability.
func TestTenantsShareNothingUnbounded(t *testing.T) {
	c := startEval(t, "{port}", "--sandbox", "--confine", "--shared", "CODE")
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_user_watches")
	quota, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	for code, want := range map[string]string{
		`socket.socket().listen()`: "Permission denied",
		`kept.append(socket.socket(socket.AF_UNIX)), kept[-1].bind("/tmp/own"), kept[-1].listen(), "ok"`: "ok",
		`[int(open("/proc/sys/user/max_inotify_watches").read())]`:                                       "[" + strconv.Itoa(quota/8) + "]",
		`open("/proc/sys/user/max_inotify_watches", "w")`:                                                "Errno",
		`[line.split()[1] for line in open("/proc/self/status") if line[:6] in ("CapPrm", "CapAmb")]`:    "['0000000000000000', '0000000000000000']",
		`ctypes.CDLL(None).syscall({"x86_64": 250, "aarch64": 219}[os.uname().machine], 0, -4, 1)`:       "-1", // keyctl
	} {
		c.want("acme", code, want)
	}
}

// TestSizeIsCheckedBeforeReading: holes and hard links count, and the key keeps what it had.
func TestSizeIsCheckedBeforeReading(t *testing.T) {
	c := startEval(t, "{port}", "--sandbox", "--shared", "CODE")
	c.eval("acme", `open("/data/photo", "wb").write(os.urandom(1 << 20))`)
	const hole = `open("/data/disk", "w").truncate(1 << 43)`
	c.want("acme", hole, "storage_full")
	stead(t, c.Cluster, "keys", "limit", "acme", "--bytes", "20MiB")
	for _, code := range []string{hole, `[os.link("/data/photo", f"/data/{i}") for i in range(100)]`} {
		c.await("acme", `os.listdir("/data")`, "['photo']")
		c.want("acme", code, "key_full")
	}
	c.await("acme", `os.listdir("/data")`, "['photo']")
}

// TestProgramFillsTheDisk: it ends alone, although it only fills a file that is not replicated, between requests.
func TestProgramFillsTheDisk(t *testing.T) {
	t.Parallel()
	c := newEvalCluster(t)
	cluster.SmallDisk(t, c.Dir("n1"), "256m")
	c.sidecar = cluster.Run(t, "n1", cluster.Binary(t), c.sidecarArgs("{port}", []string{"--exclude", "cache"})...)
	c.await("bob", `kept.append("awake")`, "None")
	c.eval("acme", `threading.Timer(0.1, lambda: subprocess.run(["cp", "/dev/zero", os.environ["DATA"] + "/cache"])).start()`)
	wait.For(t, "the program to be stopped", func() bool { return strings.Contains(c.sidecar.Output(), "a key takes too much room") })
	wait.For(t, "a write of the neighbour", func() bool {
		return c.try("bob", `open(os.environ["DATA"] + "/notes", "w").write("x")`).status == http.StatusOK
	})
	c.await("acme", `os.listdir(os.environ["DATA"])`, "[]")
}

// TestOutputLimitOutlastsProgram: a program that ends after each request cannot fill the node's log either.
func TestOutputLimitOutlastsProgram(t *testing.T) {
	c := startEval(t, "{port}")
	for range 20 {
		c.await("acme", `print("chatter\n" * 400, flush=True)`, "None")
		if stead(t, c.Cluster, "keys", "restart", "acme"); strings.Contains(c.sidecar.Output(), "writes too much") {
			return
		}
	}
	t.Error("all lines were logged")
}
