//go:build bench && linux

package bench

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/machine"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	sqliteRounds   = flag.Int("sqlite-rounds", 5, "rounds; in each, every service gets the same requests")
	sqliteTime     = flag.Duration("sqlite-time", time.Second, "duration of each load")
	sqliteReleased = flag.String("sqlite-released", cluster.LastRelease, "the build of stead to compare with, as a commit or a path")
)

const (
	sqliteTenants = 20 // of each habit
	sqliteWarmUp  = 40 // writes to each, before the first round
)

// sqliteHabits say what the service does with its connections. The name of a tenant begins with its habit.
var sqliteHabits = []string{"kept", "closed"}

// sqliteLoad is what a service is sent.
type sqliteLoad struct {
	habit, method string
	clients       int
}

// sqliteService is a way to run testdata/visits.py.
type sqliteService struct {
	name     string
	url      string
	loads    map[sqliteLoad]loaded
	released *sqliteService // the same behind released sidecars, or nil
}

// TestSQLite measures a Python service with an SQLite database per tenant: alone, with Litestream, which copies the databases after
// the response, and behind sidecars with one to three replicas, today's and released ones. All run at the same time, and get
// requests in turn.
//
// A write adds a row, a read returns one. Alone, the service has a rollback journal. Today's sidecar switches only the databases that
// stay open to WAL mode, so that a closed file is complete. That of 67d8b195 switches all, which saves the service syncs.
func TestSQLite(t *testing.T) {
	services := startSQLiteServices(t)
	var loads []sqliteLoad
	for _, habit := range sqliteHabits {
		loads = append(loads, []sqliteLoad{{habit, "POST", 1}, {habit, "POST", 16}, {habit, "GET", 1}, {habit, "GET", 16}}...)
	}
	for _, s := range services {
		s.warmUp(t)
	}
	turns := slices.Clone(services)
	for round := range *sqliteRounds {
		fmt.Printf("round %d of %d\n", round+1, *sqliteRounds)
		for _, load := range loads {
			for _, s := range turns {
				s.load(t, load)
			}
		}
		slices.Reverse(turns) // a service may still be busy in the next one's turn
	}
	var table figures
	table.add("connections", "method", "clients", "service", "requests/s", "p50", "p99", "added to p50", "requests/s / released", "p50 / released")
	for _, load := range loads {
		alone := services[0].loads[load]
		for _, s := range services {
			l, rateRatio, timeRatio := s.loads[load], "", ""
			if s.released != nil {
				released := s.released.loads[load]
				rateRatio, timeRatio = fmt.Sprintf("%.2f", l.rate()/released.rate()), fmt.Sprintf("%.2f", l.at(0.5).Seconds()/released.at(0.5).Seconds())
			}
			table.add(load.habit, load.method, load.clients, s.name, fmt.Sprintf("%.0f", l.rate()),
				milliseconds(l.at(0.5)), milliseconds(l.at(0.99)), milliseconds(l.at(0.5)-alone.at(0.5)), rateRatio, timeRatio)
		}
	}
	synced := machine.SyncedAppends(t, 256, 5*time.Second)
	table.print(fmt.Sprintf("A Python service with an SQLite database per tenant; milliseconds. A synced append to a file takes %s (p50)",
		milliseconds(quantile(synced, 0.5))))
}

// startSQLiteServices starts all services. The first one runs alone.
func startSQLiteServices(t *testing.T) []*sqliteService {
	releasedBinary := *sqliteReleased
	if !strings.Contains(releasedBinary, "/") {
		releasedBinary = cluster.BinaryOf(t, releasedBinary)
	}
	services := []*sqliteService{visitsAlone(t, "alone", nil)}
	if litestream, err := exec.LookPath("litestream"); err == nil {
		services = append(services, visitsAlone(t, "with Litestream, asynchronous", func(dir string) {
			var databases []string
			for _, tenant := range sqliteTenantNames() {
				databases = append(databases, filepath.Join(dir, tenant+".db"))
			}
			startLitestream(t, litestream, databases)
		}))
	} else {
		t.Log("Litestream is not installed, so there is no comparison")
	}
	for replicas := 1; replicas <= 3; replicas++ {
		today := visitsReplicated(t, "today", cluster.Binary(t), replicas)
		today.released = visitsReplicated(t, "released", releasedBinary, replicas)
		services = append(services, today.released, today)
	}
	return services
}

// sqliteTenantNames returns the tenants of all habits.
func sqliteTenantNames() (names []string) {
	for _, habit := range sqliteHabits {
		for number := range sqliteTenants {
			names = append(names, fmt.Sprint(habit, number))
		}
	}
	return names
}

// visitsAlone runs the service without Stead. beside is called with the directory of its databases, which exist then.
func visitsAlone(t *testing.T, name string, beside func(dir string)) *sqliteService {
	dir, address := t.TempDir(), cluster.FreeAddress(t)
	_, port, _ := strings.Cut(address, ":")
	cluster.Run(t, name, "python3", "testdata/visits.py", port, dir)
	s := &sqliteService{name: name, url: "http://" + address, loads: map[sqliteLoad]loaded{}}
	s.await(t)
	if beside != nil {
		beside(dir)
	}
	return s
}

// startLitestream copies databases to a directory.
func startLitestream(t *testing.T, litestream string, databases []string) *cluster.Process {
	var config strings.Builder
	config.WriteString("dbs:\n")
	for _, database := range databases {
		fmt.Fprintf(&config, "  - path: %s\n    replica:\n      type: file\n      path: %s\n", database, t.TempDir())
	}
	return cluster.Run(t, "litestream", litestream, "replicate", "-config", writeConfig(t, config.String()))
}

// visitsReplicated runs the service on as many nodes as there are replicas.
func visitsReplicated(t *testing.T, name, binary string, replicas int) *sqliteService {
	command := exec.Command(binary, "dev", "--ports=free", "--output=json", "--members=1", "--proxies=1", fmt.Sprint("--nodes=", replicas),
		fmt.Sprint("--replicas=", replicas), "--keys=path:/visits/{key}", "--sqlite={key}.db", "--", "python3", "testdata/visits.py", "{port}", "{data}")
	stdout, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Signal(os.Interrupt)
		_ = command.Wait() // says that it was interrupted
	})
	var summary struct{ Proxies []struct{ URL string } }
	if err := json.NewDecoder(bufio.NewReader(stdout)).Decode(&summary); err != nil {
		t.Fatalf("cannot start the cluster: %v", err)
	}
	s := &sqliteService{name: fmt.Sprintf("%s, R = %d", name, replicas), url: summary.Proxies[0].URL, loads: map[sqliteLoad]loaded{}}
	s.await(t)
	return s
}

// await waits until the service has a database for each tenant.
func (s *sqliteService) await(t *testing.T) {
	for _, tenant := range sqliteTenantNames() {
		wait.NoError(t, func() error {
			if err := s.send(http.DefaultClient, "POST", tenant); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			return nil
		})
	}
}

// warmUp writes to each database for a while. Sidecars choose its kind of journal meanwhile.
func (s *sqliteService) warmUp(t *testing.T) {
	for _, tenant := range sqliteTenantNames() {
		for range sqliteWarmUp {
			if err := s.send(http.DefaultClient, "POST", tenant); err != nil {
				t.Fatalf("%s: %v", s.name, err)
			}
		}
	}
}

func (s *sqliteService) send(client *http.Client, method, tenant string) error {
	request, err := http.NewRequest(method, s.url+"/visits/"+tenant, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d %s", response.StatusCode, body)
	}
	return err
}

// load sends requests for a while, and adds the results to those of earlier rounds.
func (s *sqliteService) load(t *testing.T, load sqliteLoad) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: load.clients}}
	defer client.CloseIdleConnections()
	var mu sync.Mutex
	var all sync.WaitGroup
	total, start := s.loads[load], time.Now()
	for number := range load.clients {
		all.Go(func() {
			for i := number; time.Since(start) < *sqliteTime; i++ {
				began := time.Now()
				err := s.send(client, load.method, fmt.Sprint(load.habit, i%sqliteTenants))
				mu.Lock()
				if total.latencies = append(total.latencies, time.Since(began)); err != nil {
					t.Errorf("%s: %v", s.name, err)
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	total.took += time.Since(start)
	s.loads[load] = total
}

// loaded has the figures of a load.
type loaded struct {
	took      time.Duration
	latencies []time.Duration
}

func (l loaded) rate() float64              { return float64(len(l.latencies)) / l.took.Seconds() }
func (l loaded) at(q float64) time.Duration { return quantile(l.latencies, q) }
