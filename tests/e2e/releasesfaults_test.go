//go:build e2e && linux

package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

var (
	releaseRounds = flag.Int("release-rounds", 1, "how often TestReleasesUnderFaults deploys, promotes and rolls back")
	releaseKeys   = flag.Int("release-keys", 8, "number of its keys")
)

// TestReleasesUnderFaults kills a node and the leader during each step of a rollout, while clients write. No program may find the data of a
// newer release. A key must have exactly those acknowledged writes whose releases were not rolled back.
func TestReleasesUnderFaults(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a, witness := newTestArchive(t), filepath.Join(t.TempDir(), "witness")
	c := startReleases(t, cluster.Options{RealTimers: true, Members: 3, NodeArgs: append(a.nodeArgs(), "--env", "WITNESS="+witness)}, 3)
	a.enable(t, c.Cluster, "--every", "100ms")
	c.run(firstRelease)
	w, current := startReleaseWriters(c), 1
	kept := map[string]bool{"1": true}
	for round := range *releaseRounds {
		if round > 0 {
			current += 2
			kept[fmt.Sprint(current)] = true
			c.underFaults("deploy notes --dir testdata/versioned", current)
		}
		w.awaitAllOn(current)
		c.underFaults("deploy notes --dir testdata/versioned --canary 50%", current+1)
		c.underFaults("programs promote notes", 0)
		w.awaitAllOn(current + 1)
		c.underFaults("programs rollback notes --with-data --yes", 0)
		w.awaitAllOn(current)
	}
	w.stop()
	for key, writes := range w.acknowledged {
		c.want(key+"/", fmt.Sprintf("%d|%[1]d|", current))
		words := strings.Fields(strings.Split(string(must(t, http.MethodGet, c.url(key+"/"), nil).body), "|")[2])
		for _, write := range writes {
			if has := slices.Contains(words, write.word); has != kept[write.release] {
				t.Errorf("release %s has acknowledged %s of %s; the key has it: %t", write.release, write.word, key, has)
			}
		}
		t.Logf("%s: %d writes acknowledged, %d left", key, len(writes), len(words))
	}
	if found, err := os.ReadFile(witness); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s%v", found, err)
	}
}

// underFaults kills a node and the leader soon after a command's first change. As an operator would, it repeats a command that fails, unless
// that has made the release with a number.
func (c *releaseCluster) underFaults(command string, makes int) {
	programs := func() (list api.ProgramList) {
		wait.NoError(c.t, func() (err error) {
			list, err = c.Client.Programs(latest(c.t.Context()))
			return err
		})
		return list
	}
	attempt := func() error {
		if output, err := steadTry(c.t, c.Cluster, strings.Fields(command)...); err != nil {
			return errors.New(output)
		}
		return nil
	}
	victims := []*cluster.Process{c.sidecars[rand.N(len(c.sidecars))], c.Members[c.Leader()]}
	boot := c.awaitNode(victims[0].Name, func(api.Node) bool { return true }).Boot
	before, ended := programs().Revision, make(chan error, 1)
	go func() { ended <- attempt() }()
	wait.For(c.t, command, func() bool { return len(ended) > 0 || programs().Revision > before })
	for _, i := range rand.Perm(len(victims)) {
		time.Sleep(rand.N(400 * time.Millisecond)) // any moment will do
		victims[i].Kill()
	}
	if rand.N(2) == 0 {
		c.awaitNode(victims[0].Name, func(n api.Node) bool { return n.Status == api.NodeDown })
	}
	for _, victim := range victims {
		victim.Start()
	}
	c.awaitNode(victims[0].Name, func(n api.Node) bool { return n.Boot > boot })
	err := <-ended
	c.t.Logf("%s, without %s and %s: %v", command, victims[0].Name, victims[1].Name, err)
	if c.Settle(); err != nil && programs().Programs[0].Newest != makes {
		wait.NoError(c.t, attempt)
	}
}

func (c *releaseCluster) awaitNode(id string, isWanted func(api.Node) bool) (node api.Node) {
	c.t.Helper()
	c.Await("node "+id, func(ctx context.Context) bool {
		var err error
		node, err = c.Client.Node(ctx, api.NodeID(id))
		return err == nil && isWanted(node)
	})
	return node
}

// releaseWriters add words to keys, one client for each key.
type releaseWriters struct {
	*releaseCluster
	stop         func()
	mu           sync.Mutex
	acknowledged map[string][]releaseWrite
}

type releaseWrite struct{ word, release string }

func startReleaseWriters(c *releaseCluster) *releaseWriters {
	var clients sync.WaitGroup
	ctx, cancel := context.WithCancel(c.t.Context())
	w := &releaseWriters{releaseCluster: c, stop: func() { cancel(); clients.Wait() }, acknowledged: make(map[string][]releaseWrite)}
	c.t.Cleanup(w.stop)
	for i := range *releaseKeys {
		key := fmt.Sprint("k", i)
		c.run("keys create --program notes " + key)
		clients.Go(func() {
			for number := 0; pace.Sleep(ctx, 100*time.Millisecond) == nil; number++ {
				w.write(key, fmt.Sprint("w", number))
			}
		})
	}
	return w
}

func (w *releaseWriters) write(key, word string) {
	got, err := try(context.Background(), http.MethodPost, w.url(key+"/add/"+word), nil)
	if release, _, _ := strings.Cut(string(got.body), "|"); err == nil && got.status == http.StatusOK {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.acknowledged[key] = append(w.acknowledged[key], releaseWrite{word, release})
	}
}

// awaitAllOn waits until a release has acknowledged the last write of each key.
func (w *releaseWriters) awaitAllOn(release int) {
	w.t.Helper()
	wait.For(w.t, fmt.Sprint("all keys to write with release ", release), func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		count := 0
		for _, writes := range w.acknowledged {
			if writes[len(writes)-1].release == fmt.Sprint(release) {
				count++
			}
		}
		return count == *releaseKeys
	})
}
