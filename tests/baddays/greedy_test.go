//go:build e2e && linux

package baddays

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	greedyKey = "greedy"
	// Each disk has 1 GiB, of which a quarter is its reserve.
	greedyDisk     = "1g,nr_inodes=20000"
	greedyDiskSize = 1 << 30
	greedyReserve  = greedyDiskSize / 4
	// unreportedMax is how many bytes the greedy tenant takes of a follower's disk before it waits for that node's next report.
	unreportedMax = 12 << 20
	// refusalsMin is how often the greedy tenant tries again.
	refusalsMin = 4
)

var greeds = []struct {
	name string
	act  func(*greedy)
}{
	{"upload", (*greedy).uploadTooMuch},
	{"upload-without-length", (*greedy).uploadWithoutLength},
	{"many-uploads", (*greedy).uploadOften},
	{"short-follower", (*greedy).uploadToShortFollower},
	{"log", (*greedy).logInLoop},
	{"small-files", (*greedy).addSmallFiles},
}

// greedy is a tenant that takes all the room that it gets.
type greedy struct {
	*site
	url string
}

func TestGreedyTenant(t *testing.T) {
	table := tabwriter.NewWriter(t.Output(), 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "greed\tits share of a disk\trequests of others\ttheir longest wait\tthe doctor says")
	for _, greed := range greeds {
		t.Run(greed.name, func(t *testing.T) {
			s := startSiteOn(t, false, func() string {
				dir := t.TempDir()
				cluster.SmallDisk(t, dir, greedyDisk)
				return dir
			}, "--keep-deleted", "1h", "--idle", "10m")
			prefix, others := "http://"+s.ProxyAddrs[0]+"/actions/", spreadKeys(t, s.Client, "t")
			clients := startLoad(t, http.MethodPost, "http://"+s.ProxyAddrs[0]+"/tenants/", others)
			s.await("all keys to respond", clients.allRespondAfter(time.Now()))
			runs := runsOf(t, prefix, others)
			clients.beginCounting()

			g := &greedy{s, prefix + greedyKey}
			s.stead("keys", "create", greedyKey)
			greed.act(g)
			finding, size := g.awaitNamed()
			s.followDoctor(s.askDoctor())
			s.await("all keys to respond at the end", clients.allRespondAfter(time.Now()))

			o := clients.finish()
			if o.failedReads+o.failedWrites > 0 {
				t.Errorf("the other tenants have seen %+v; the last: %v", o, clients.lastFailure)
			}
			if now := runsOf(t, prefix, others); !maps.Equal(now, runs) {
				t.Errorf("programs of other tenants were restarted: %v, then %v", runs, now)
			}
			s.stead("slots", "check")
			fmt.Fprintf(table, "%s\t%d %%\t%d\t%.1f s\t%s\n", greed.name, 100*size/greedyDiskSize, o.requests, o.longestWait.Seconds(), finding.What)
		})
	}
	_ = table.Flush()
}

func runsOf(t *testing.T, prefix string, keys []string) map[string]string {
	runs := make(map[string]string)
	for _, key := range keys {
		run, err := exchange(t.Context(), http.MethodGet, prefix+key+"/run", "")
		must(t, err)
		runs[key] = run
	}
	return runs
}

func (g *greedy) uploadTooMuch() {
	g.untilRefused(func() error { return g.post("upload", 600<<20, true) })
}

func (g *greedy) uploadWithoutLength() {
	g.untilRefused(func() error { return g.post("upload", greedyDiskSize, false) })
}

func (g *greedy) uploadOften() {
	for size := int64(32 << 20); size >= 1<<20; size /= 2 {
		g.untilRefused(func() error { return g.post("upload", size, true) })
	}
}

// uploadToShortFollower takes half of a disk that is not the primary's.
func (g *greedy) uploadToShortFollower() {
	view, err := g.Client.Ring(g.t.Context())
	must(g.t, err)
	follower, _ := view.Table.Node(view.Table.ReplicasOf(view.Slot([]byte(greedyKey)))[1])
	g.machineOf(follower.ID).takeSpace(greedyDiskSize / 2)
	g.untilRefused(func() error {
		g.await("the follower to report its room", func() error { return g.checkReportedRoom(follower.ID) })
		return g.post("upload", 2<<20, true)
	})
}

// checkReportedRoom fails if the leader believes in much more room than a node has. Primaries learn of that disk only from the leader.
func (g *greedy) checkReportedRoom(id api.NodeID) error {
	var disk syscall.Statfs_t
	must(g.t, syscall.Statfs(g.machineOf(id).disk, &disk))
	room := int64(disk.Bavail)*disk.Bsize - greedyReserve
	list, err := g.Client.Nodes(g.t.Context())
	if err != nil {
		return err
	}
	for _, node := range list.Nodes {
		if node.ID == id && node.Store != nil && int64(node.Store.Room) <= max(0, room)+unreportedMax {
			return nil
		}
	}
	return fmt.Errorf("it has %d bytes", room)
}

func (g *greedy) addSmallFiles() { g.untilRefused(func() error { return g.post("files", 0, true) }) }

// logInLoop has visitors start the program again and again, which must not let the log creep on.
func (g *greedy) logInLoop() {
	must(g.t, g.post("loop", 0, true))
	g.await("the program to be killed", func() error {
		_, _ = exchange(g.t.Context(), http.MethodGet, g.url+"/run", "") // the kill may break it off
		findings := g.askDoctor()
		if !slices.ContainsFunc(findings, func(f api.Finding) bool { return strings.Contains(f.What, "killed") }) {
			return fmt.Errorf("the doctor finds %+v", findings)
		}
		return nil
	})
	var size int64
	var unchanged int
	g.await("the log to stop growing", func() error { // the room changes while the store compacts, so that may take some kills
		_, _ = exchange(g.t.Context(), http.MethodGet, g.url+"/run", "")
		unchanged++
		if now := g.size(); now != size {
			size, unchanged = now, 0
		}
		if unchanged < refusalsMin {
			return fmt.Errorf("it has %d bytes", size)
		}
		return nil
	})
}

var errKeyFull = errors.New("the key is full")

// untilRefused repeats a request until it was refused some times, as a client that tries again.
func (g *greedy) untilRefused(send func() error) {
	for refusals, deadline := 0, time.Now().Add(patience); refusals < refusalsMin; {
		switch err := send(); {
		case errors.Is(err, errKeyFull):
			refusals++
		case err != nil:
			g.t.Fatal(err)
		case time.Now().After(deadline):
			g.t.Fatal("the key is never refused")
		}
	}
}

func (g *greedy) post(name string, size int64, hasLength bool) error {
	request, err := http.NewRequestWithContext(g.t.Context(), http.MethodPost, g.url+"/"+name, io.LimitReader(rand.Reader, size))
	must(g.t, err)
	if hasLength {
		request.ContentLength = size
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusInsufficientStorage && strings.Contains(string(body), string(api.CodeKeyFull)):
		return errKeyFull
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func (g *greedy) size() int64 {
	var key struct{ Bytes int64 }
	output, err := g.command("keys", "show", greedyKey, "--output", "json").Output()
	must(g.t, errors.Join(err, json.Unmarshal(output, &key)))
	return key.Bytes
}

// awaitNamed waits until the doctor, the key's log and the history name the key, and no other one.
func (g *greedy) awaitNamed() (finding api.Finding, size int64) {
	says := func(want string, args ...string) error {
		output, err := g.command(args...).CombinedOutput()
		if !strings.Contains(string(output), want) {
			return errors.Join(fmt.Errorf("stead %s lacks %q:\n%s", strings.Join(args, " "), want, output), err)
		}
		return nil
	}
	g.await("the key to be named", func() error {
		findings := g.askDoctor()
		i := slices.IndexFunc(findings, func(f api.Finding) bool { return strings.HasPrefix(f.What, "key "+greedyKey+" ") })
		if i < 0 || strings.Contains(findings[i].What, "soon") {
			return fmt.Errorf("the doctor finds %+v", findings)
		}
		finding = findings[i]
		return errors.Join(says("for its size", "keys", "logs", greedyKey), says("key too large "+greedyKey, "ring", "history", "--kind", "data"))
	})
	return finding, g.size()
}

var keyCommand = regexp.MustCompile(`stead (keys (rm|suspend) [^;]*) ;`)

// freeKey types the commands of a finding about a large key. It suspends only a key whose program was killed.
func (s *site) freeKey(finding api.Finding) {
	for _, match := range slices.Backward(keyCommand.FindAllStringSubmatch(finding.Do, -1)) {
		args := strings.Fields(match[1])
		if match[2] == "rm" {
			_ = s.command(append(args, "--yes")...).Run() // the finding may be older than the last removal
		} else if strings.Contains(finding.What, "killed") {
			s.stead(args...)
		}
	}
}
