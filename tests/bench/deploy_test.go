//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	deployKeys   = flag.Int("deploy-keys", 100_000, "sleeping keys of the program")
	deployBytes  = flag.Int("deploy-bytes", 100e6, "random bytes in each release")
	deployBefore = flag.String("deploy-before", "5da99709", "the commit, from before releases, beside which a key is measured")
)

// TestDeploy measures what a release costs a key, and then deploys to sleeping keys. It fails if that starts a program.
func TestDeploy(t *testing.T) {
	t.Run("key", compareDeployed)
	t.Run("sleeping", func(t *testing.T) {
		r := startDeployed(t, *deployKeys/2)
		r.forEachTenant("keys to create", r.createDeployed)
		r.awaitQuietStores()
		var table figures
		for seed := range byte(3) {
			dir, data := t.TempDir(), make([]byte, *deployBytes)
			_, _ = rand.NewChaCha8([32]byte{seed}).Read(data) // it cannot fail
			if err := os.WriteFile(dir+"/data", data, 0o644); err != nil {
				t.Fatal(err)
			}
			table.add(fmt.Sprintf("deploy of %d MB, ms", *deployBytes/1e6), r.timeCommand("deploy", "tenant", "--dir", dir))
		}
		table.add("stead programs, ms", r.timeCommand("programs"))
		for _, node := range r.nodes {
			if starts := node.metric(t, "stead_sidecar_program_starts_total"); starts > 0 {
				t.Errorf("%s has started %.0f programs", node.Name, starts)
			}
		}
		table.print(fmt.Sprintf("%d sleeping keys on two sidecars with two replicas", r.tenants))
	})
}

func compareDeployed(t *testing.T) {
	side := func(name string, r perKeyRun, key string) *perKeySide {
		r.send(http.MethodPost, key)
		return &perKeySide{name, r, r.urlOf(key), func() { r.change(http.MethodPost, nodecall.KeyRestartPath, key) }, func() { r.send(http.MethodGet, key) }}
	}
	before, today := startPerKey(t, &tenantsRun{}, cluster.BinaryOf(t, *deployBefore)), startDeployed(t, 0)
	before.change(http.MethodPut, nodecall.KeyPath, "own")
	today.change(http.MethodPut, nodecall.KeyPath, "own")
	today.createDeployed("deployed")
	table := perKeyTable{sides: []*perKeySide{side(*deployBefore, before, "own"), side("the sidecar's command", today, "own"), side("a release", today, "deployed")}}
	table.addHead("p50 in ms")
	table.compareSmall()
	table.print("A key with and without a release; one client. Ratios are to the first column")
}

// startDeployed is startPerKey with the same command as the program "tenant".
func startDeployed(t *testing.T, perNode int) perKeyRun {
	r := startPerKey(t, &tenantsRun{perNode: perNode}, cluster.Binary(t), "--allow-deploy")
	self, _ := os.Executable() // startPerKey has checked it
	r.timeCommand("deploy", "tenant", "--dir", ".", "--env", "SECRET={secret}", "--", self, "127.0.0.1:{port}", "{data}")
	return r
}

func (r perKeyRun) timeCommand(args ...string) string {
	command, began := exec.Command(r.binary, args...), time.Now()
	command.Env = append(os.Environ(), r.Environment()...)
	if output, err := command.CombinedOutput(); err != nil {
		r.t.Fatalf("stead %v: %v\n%s", args, err, output)
	}
	return milliseconds(time.Since(began))
}

var creatingClient = &http.Client{Timeout: wait.Limit, Transport: &http.Transport{MaxIdleConnsPerHost: 256}}

func (r perKeyRun) createDeployed(key string) {
	_, _, primary, _ := r.view.Locate([]byte(key))
	request, _ := http.NewRequest(http.MethodPut, "http://"+primary.Address+nodecall.KeySettingsPath+"?key="+key, strings.NewReader(`{"program": "tenant"}`))
	request.Header.Set(api.HeaderActor, "benchmark")
	response, err := creatingClient.Do(request)
	if err != nil {
		r.t.Error(err)
		return
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		r.t.Errorf("%s: %s", key, body)
	}
}
