//go:build e2e && linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestTenantsShareNothingUnbounded: a program gets only its own port, a part of the inotify quotas, no keyring, and no capability.
func TestTenantsShareNothingUnbounded(t *testing.T) {
	tier.Long(t)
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

// TestProgramFillsTheDisk: it ends alone, at whichever moment it fills a file that is not replicated. A neighbour's directory that cannot
// be measured is no reason to begin with the neighbour.
func TestProgramFillsTheDisk(t *testing.T) {
	t.Parallel()
	c := newEvalCluster(t)
	cluster.SmallDisk(t, c.Dir("n1"), "256m")
	args := c.sidecarArgs("{port}", []string{"--exclude", "cache", "--allow-exec"})
	args = slices.Insert(args, slices.Index(args, "--")+1, "sh", "-c", `cd "$DATA"; if [ -e start ]; then . ./start; fi; exec "$@"`, "sh")
	c.sidecar = c.Run(t, "n1", cluster.Binary(t), args...)
	defer c.sidecar.Stop() // with its programs, which keep the disk busy
	c.await("bob", `kept.append(os.mkdir("cache", 0))`, "None")
	const fill = "cp /dev/zero cache"
	// The node may take more than the margin between stat and fallocate.
	const fillAtOnce = "for _ in 1 2 3 4 5; do fallocate -l $(($(stat -f -c '%a * %S' .) - 100000)) cache && break; done"
	atStart := func(script string) func(string) {
		return func(key string) {
			c.eval(key, fmt.Sprintf(`open("start", "w").write(%q)`, script))
			stead(t, c.Cluster, "keys", "restart", key)
			c.try(key, "1")
		}
	}
	for key, begin := range map[string]func(key string){
		"running": func(key string) {
			c.eval(key, fmt.Sprintf(`threading.Timer(0.1, lambda: os.system(%q)).start()`, fill))
		},
		"operated": func(key string) {
			if output, err := steadTry(t, c.Cluster, "keys", "exec", key, "--", "sh", "-c", fill+"; sleep 1000"); err == nil || !strings.Contains(output, "nearly full") {
				t.Errorf("the command has ended with %v: %s", err, output)
			}
		},
		"hanging": atStart(fill + "; sleep 1000"),
		"failing": atStart(fillAtOnce + "; exit 1"),
		"ending": func(key string) {
			c.eval(key, `threading.Timer(0.1, lambda: (os.system("`+fillAtOnce+`"), os._exit(0))).start()`)
		},
	} {
		c.await(key, "1", "1")
		begin(key)
		wait.For(t, "the files of the key "+key+" to be deleted", func() bool {
			left, _ := filepath.Glob(c.Dir("n1") + "/keys/*/" + key + "/data/cache")
			return regexp.MustCompile("a key takes too much room.* key="+key).MatchString(c.sidecar.Output()) && len(left) == 0
		})
		wait.For(t, "a write of the neighbour", func() bool { return c.try("carol", `open("notes", "a").write("x")`).status == http.StatusOK })
	}
	c.await("running", `os.listdir(".")`, "[]")
	if log := c.sidecar.Output(); strings.Contains(log, "cannot undo") || regexp.MustCompile("too much room.* key=bob").MatchString(log) {
		t.Error("an undo has failed, or the neighbour was stopped")
	}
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
