//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/nodecall"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	uploadSizes   = flag.String("upload-sizes", "1,20,1000", "sizes of the uploads, in MB")
	uploadTurns   = flag.Int("upload-turns", 3, "turns for an upload of more than 100 MB; smaller ones get three times as many")
	uploadRelease = flag.String("upload-release", cluster.LastRelease, "the commit beside which uploads are measured; empty: none")
	uploadPatient = flag.Int("upload-release-beside-max", 200, "MB that this commit uploads at most beside small requests: the work of 7ad4e89 is quadratic")
)

const (
	smallPause = 10 * time.Millisecond // between two small requests of a kind
	// A side is at rest when its servers use less than restCPU in restTime.
	restTime = 300 * time.Millisecond
	restCPU  = 30 * time.Millisecond
	restMax  = 20 * time.Second // that the benchmark waits for it
)

// uploadSide is a system that stores uploads.
type uploadSide struct {
	name    string
	client  *http.Client
	servers []*cluster.Process // whose work counts. The first two have the copies
	place   func(name string) uploadPlace
}

// uploadPlace has the URLs of a tenant.
type uploadPlace struct{ upload, write, read, remove string }

// uploadCost is what one upload has cost. Bytes are for each of its own, and those of the busier and the other copy's server.
type uploadCost struct {
	took, cpu           time.Duration
	read, written       float64 // by system calls, also on sockets
	writtenByOther      float64
	longestRead, writes time.Duration // of the small requests; writes is their median
}

// TestUpload uploads random bytes in turns: to the program alone, which then syncs its file; to the same program behind a proxy and two
// sidecars, today's and those of the last release; to uploadFloor; and to SeaweedFS. Each upload has a new tenant. In the second half, one client writes a
// small file of that tenant meanwhile, and another reads it. CPU and bytes count until the servers are at rest again.
func TestUpload(t *testing.T) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	defer client.CloseIdleConnections()
	sides := []*uploadSide{uploadBehind(t, client, "Stead", cluster.Binary(t)), uploadAlone(t, client), uploadFloor(t, client)}
	if weed, err := startSeaweed(t, client); err != nil {
		fmt.Println(err)
	} else {
		sides = append(sides, weed)
	}
	if *uploadRelease != "" {
		sides = append(sides, uploadBehind(t, client, *uploadRelease, cluster.BinaryOf(t, *uploadRelease)))
	}
	var table figures
	table.add("MB", "beside", "", "ms", "Stead's / this", "CPU, ms", "read", "written", "by the other", "longest read, ms", "p50 of writes, ms")
	for _, isBeside := range []bool{false, true} {
		for text := range strings.SplitSeq(*uploadSizes, ",") {
			megabytes, err := strconv.Atoi(text)
			if err != nil {
				t.Fatal(err)
			}
			compareUploads(t, &table, sides, megabytes, isBeside)
		}
	}
	table.print("Uploads with two copies: medians. Bytes are for each uploaded byte, on the busier of the two servers and on the other")
}

func compareUploads(t *testing.T, table *figures, sides []*uploadSide, megabytes int, isBeside bool) {
	costs, turns := make([][]uploadCost, len(sides)), *uploadTurns
	if megabytes <= 100 {
		turns *= 3
	}
	order := rand.New(rand.NewPCG(1, 2)) // the disk may still work for the side before
	for turn := range turns {
		fmt.Printf("%d MB, beside small requests: %t, turn %d of %d\n", megabytes, isBeside, turn+1, turns)
		for _, i := range order.Perm(len(sides)) {
			side := sides[i]
			if side.name != *uploadRelease || !isBeside || megabytes <= *uploadPatient {
				costs[i] = append(costs[i], side.measure(t, fmt.Sprintf("t%d-%t-%d", megabytes, isBeside, turn), int64(megabytes)*1e6, isBeside))
			}
		}
	}
	own := medianCost(costs[0])
	for i, side := range sides {
		if c := medianCost(costs[i]); len(costs[i]) > 0 {
			number := func(n float64) string { return fmt.Sprintf("%.2f", n) }
			table.add(megabytes, isBeside, side.name, milliseconds(c.took), number(own.took.Seconds()/c.took.Seconds()), milliseconds(c.cpu),
				number(c.read), number(c.written), number(c.writtenByOther), milliseconds(c.longestRead), milliseconds(c.writes))
		}
	}
}

func medianCost(costs []uploadCost) uploadCost {
	return uploadCost{
		took: medianOf(costs, func(c uploadCost) time.Duration { return c.took }), cpu: medianOf(costs, func(c uploadCost) time.Duration { return c.cpu }),
		read: medianOf(costs, func(c uploadCost) float64 { return c.read }), written: medianOf(costs, func(c uploadCost) float64 { return c.written }),
		writtenByOther: medianOf(costs, func(c uploadCost) float64 { return c.writtenByOther }),
		longestRead:    medianOf(costs, func(c uploadCost) time.Duration { return c.longestRead }),
		writes:         medianOf(costs, func(c uploadCost) time.Duration { return c.writes }),
	}
}

func medianOf[T float64 | time.Duration](costs []uploadCost, of func(uploadCost) T) T {
	var values []T
	for _, c := range costs {
		values = append(values, of(c))
	}
	return quantile(values, 0.5)
}

func (s *uploadSide) measure(t *testing.T, name string, size int64, isBeside bool) (c uploadCost) {
	must := func(err error) {
		if err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}
	place := s.place(name)
	write := func() { must(s.send(http.MethodPut, place.write, strings.NewReader("x"), 1)) }
	write()
	s.awaitRest(t)
	cpu, counts := system{processes: s.servers}.cpu(t), s.counts(t)
	var reads, writes []time.Duration
	var small sync.WaitGroup
	done := make(chan struct{})
	if isBeside {
		small.Go(func() { writes = repeatUntil(done, write) })
		small.Go(func() { reads = repeatUntil(done, func() { must(s.send(http.MethodGet, place.read, nil, 0)) }) })
	}
	began := time.Now()
	must(s.send(http.MethodPut, place.upload, io.LimitReader(&noise{}, size), size))
	c.took = time.Since(began)
	close(done)
	small.Wait()
	s.awaitRest(t)
	c.cpu, c.longestRead, c.writes = system{processes: s.servers}.cpu(t)-cpu, quantile(reads, 1), quantile(writes, 0.5)
	for i, now := range s.counts(t) {
		written := float64(now.written-counts[i].written) / float64(size)
		c.read = max(c.read, float64(now.read-counts[i].read)/float64(size))
		c.written, c.writtenByOther = max(c.written, written), min(c.written, written)
	}
	must(s.send(http.MethodDelete, place.remove, nil, 0))
	s.awaitRest(t)
	return c
}

func repeatUntil(done <-chan struct{}, do func()) (times []time.Duration) {
	for {
		began := time.Now()
		do()
		times = append(times, time.Since(began))
		select {
		case <-done:
			return times
		case <-time.After(smallPause):
		}
	}
}

func (s *uploadSide) awaitRest(t *testing.T) {
	syscall.Sync()
	for before, began := time.Duration(-restCPU), time.Now(); time.Since(began) < restMax; time.Sleep(restTime) {
		now := system{processes: s.servers}.cpu(t)
		if now-before < restCPU {
			return
		}
		before = now
	}
}

type ioCounts struct{ read, written int64 }

func (s *uploadSide) counts(t *testing.T) (all []ioCounts) {
	for _, server := range s.servers[:min(2, len(s.servers))] {
		var c ioCounts
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", server.PID()))
		if _, scanErr := fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", &c.read, &c.written); err != nil || scanErr != nil {
			t.Fatal(err, scanErr)
		}
		all = append(all, c)
	}
	return all
}

func (s *uploadSide) send(method, url string, body io.Reader, size int64) error {
	request, err := http.NewRequest(method, url, body)
	if err != nil {
		return err
	}
	request.ContentLength = size
	request.Header.Set("Content-Type", "video/mp4") // so that SeaweedFS does not try to compress it
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %d %s", method, url, response.StatusCode, text)
	}
	return err
}

// noise reads bytes that cannot be compressed, at the cost of a copy. They repeat after more than a record has.
type noise struct{ at int }

var noiseBytes = sync.OnceValue(func() []byte {
	bytes := make([]byte, 17e6)
	_, _ = rand.NewChaCha8([32]byte{}).Read(bytes)
	return bytes
})

func (n *noise) Read(to []byte) (int, error) {
	count := copy(to, noiseBytes()[n.at:])
	n.at = (n.at + count) % len(noiseBytes())
	return count, nil
}

func placeAt(url, query string) uploadPlace {
	return uploadPlace{upload: url + "?do=upload" + query, write: url, read: url, remove: url + "?do=remove"}
}

func uploadBehind(t *testing.T, client *http.Client, name, binary string) *uploadSide {
	r := startPerKey(t, &tenantsRun{}, binary)
	return &uploadSide{name: name, client: client, servers: []*cluster.Process{r.nodes[0].Process, r.nodes[1].Process}, place: func(key string) uploadPlace {
		r.change(http.MethodPut, nodecall.KeyPath, key)
		return placeAt(r.urlOf(key), "")
	}}
}

func uploadAlone(t *testing.T, client *http.Client) *uploadSide {
	self, _ := os.Executable() // startPerKey has checked it
	address := cluster.FreeAddress(t)
	program := cluster.Run(t, "alone", "env", roleVariable+"="+roleOneTenant, self, address, t.TempDir())
	side := &uploadSide{name: "alone", client: client, servers: []*cluster.Process{program}}
	side.place = func(string) uploadPlace { return placeAt("http://"+address+"/", "-synced") }
	wait.For(t, "the program", func() bool { return side.send(http.MethodGet, side.place("").read, nil, 0) == nil })
	return side
}
