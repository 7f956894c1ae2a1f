//go:build bench && linux

package bench

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/authority"
)

var (
	proxyRounds     = flag.Int("proxy-rounds", 5, "rounds; each measures every proxy with every load")
	proxyTime       = flag.Duration("proxy-time", 400*time.Millisecond, "duration of each measurement")
	proxyJSON       = flag.Bool("json", false, "print figures as JSON, one object per line")
	halfRounds      = flag.Int("half-rounds", 9, "rounds at half of saturation")
	idleConnections = flag.Int("idle-connections", 8000, "idle connections; each proxy and the load generator need as many open files")
	halfPart        = flag.Float64("half-part", .5, "the request rate, as a part of the saturation rate")
	halfTime        = flag.Duration("half-time", 2*time.Second, "duration of each measurement at half of saturation")
)

const (
	backendCount = 3
	idleFor      = 3 * time.Second        // before memory is measured
	turnWarm     = 100 * time.Millisecond // before a turn is measured
)

// result has the figures of one proxy in one case, over all rounds.
type result struct {
	Proxy, Placement string
	loadCase
	RequestsPerSecond, CPUMicroseconds  float64 // medians; CPU is a request's
	MegabytesPerCPUSecond               float64
	P50Milliseconds, P99Milliseconds    float64
	Errors                              int64
	FirstError                          string  `json:",omitempty"`
	RatioToHAProxy, RatioOfP99ToHAProxy float64 // medians of the rounds' ratios, the first of CPU; 0: there is no HAProxy
	rates, cpus, p50s, p99s             []float64
}

// TestProxies measures proxies in front of the same back ends, in turns within each round. CPU per request, measured
// for the process of the proxy, is reliable on a busy machine; requests per second are not.
//
// All distribute 1,024 keys in a header by consistent hashing, and keep their connections to the back ends. Otherwise they have their
// default settings, so HAProxy does not splice. Stead has a ring of 4,096 slots, and adds key, slot and epoch to each request. Its nodes
// speak stead-mux or HTTP/1.1; -single is without io_uring, and -before is the last release. Proxies that are not installed are skipped.
//
// CPU/haproxy is the median of the ratios in each round, which can differ from the ratio of the medians. MB/CPU s is the bytes of bodies
// per second of CPU. Requests/s, p50 and p99 are measured at saturation, so they depend on queues more than on the proxy: see
// TestProxiesAtHalf.
func TestProxies(t *testing.T) {
	for _, name := range commaList(*proxyPlacements) {
		place, known := placements[name]
		if !known {
			t.Fatalf("no placement has the name %q", name)
		}
		results := make(map[loadCase][]*result)
		for _, usesTLS := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/tls=%t", name, usesTLS), func(t *testing.T) { measureProxies(t, place, usesTLS, results) })
		}
		var table figures
		table.add("connections", "bytes", "kind", "proxy", "requests/s", "CPU µs/request", "MB/CPU s", "p50 ms", "p99 ms", "errors", "CPU/haproxy")
		for _, which := range selectedCases(t) {
			for _, s := range summarize(results[which]) {
				s.Placement = name
				s.show(t, &table)
			}
		}
		if !*proxyJSON {
			table.print(fmt.Sprintf("proxies %s, medians of %d rounds of %v", place.title, *proxyRounds, *proxyTime))
		}
		lastLine = cmp.Or(lastLine, ratioLine(results[headline]))
	}
}

// measureProxies adds the results of the selected cases with TLS, or of those without.
func measureProxies(t *testing.T, place placement, usesTLS bool, results map[loadCase][]*result) {
	cases := slices.DeleteFunc(selectedCases(t), func(c loadCase) bool { return c.spec(running{}).TLS != usesTLS })
	if len(cases) == 0 {
		return
	}
	f := front{cores: place.cores}
	if usesTLS {
		certificate, key := authority.SelfSigned(t, 24*time.Hour, "bench.example")
		f.certificate = writeConfig(t, string(certificate)+string(key))
	}
	at := startBackends(t, backendCount)
	all := startAll(t, at, f)
	place.pin(t, all, at)
	for round := range *proxyRounds {
		fmt.Fprintf(os.Stderr, "%s: round %d of %d\n", t.Name(), round+1, *proxyRounds)
		for _, which := range cases {
			if results[which] == nil {
				results[which] = newResults(all, which)
			}
			for turn := range all {
				i := (turn + round) % len(all)
				spec := which.spec(all[i])
				if !canServe(all[i].name, spec) {
					continue
				}
				spec.Core = place.othersCore
				results[which][i].add(runLoad(t, spec))
			}
		}
	}
}

func newResults(all []running, which loadCase) (results []*result) {
	for _, proxy := range all {
		results = append(results, &result{Proxy: proxy.name, loadCase: which})
	}
	return results
}

// add adds a round's figures.
func (s *result) add(f loadFigures) {
	s.rates = append(s.rates, float64(f.Requests)/f.Elapsed.Seconds())
	s.cpus = append(s.cpus, f.cpuEach())
	s.p50s = append(s.p50s, f.P50.Seconds()*1000)
	s.p99s = append(s.p99s, f.P99.Seconds()*1000)
	s.Errors += f.Errors
	if s.FirstError == "" {
		s.FirstError = f.First
	}
}

// summarize computes the medians of all results.
func summarize(results []*result) []*result {
	results = slices.DeleteFunc(slices.Clone(results), func(s *result) bool { return len(s.cpus) == 0 })
	var measure *result
	for _, s := range results {
		if s.Proxy == contenderHAProxy {
			measure = s
		}
	}
	for _, s := range results {
		s.RequestsPerSecond, s.CPUMicroseconds = median(s.rates), median(s.cpus)
		s.P50Milliseconds, s.P99Milliseconds = median(s.p50s), median(s.p99s)
		if s.CPUMicroseconds > 0 {
			s.MegabytesPerCPUSecond = float64(s.Size) / s.CPUMicroseconds
		}
		if measure != nil {
			s.RatioToHAProxy, s.RatioOfP99ToHAProxy = medianRatio(s.cpus, measure.cpus), medianRatio(s.p99s, measure.p99s)
		}
	}
	return results
}

// medianRatio is the median of the ratios within rounds.
func medianRatio(ours, theirs []float64) float64 {
	var ratios []float64
	for i := range ours {
		if theirs[i] > 0 {
			ratios = append(ratios, ours[i]/theirs[i])
		}
	}
	return median(ratios)
}

func (s *result) show(t testing.TB, table *figures) {
	if s.Errors > 0 {
		fmt.Fprintf(os.Stderr, "%s, %s: %d errors, the first: %s\n", s.Proxy, s.loadCase, s.Errors, s.FirstError)
	}
	if *proxyJSON {
		encoded, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Println(string(encoded))
		return
	}
	table.add(s.Connections, s.Size, s.Kind, s.Proxy, fmt.Sprintf("%.0f", s.RequestsPerSecond), fmt.Sprintf("%.1f", s.CPUMicroseconds),
		fmt.Sprintf("%.0f", s.MegabytesPerCPUSecond), fmt.Sprintf("%.2f", s.P50Milliseconds), fmt.Sprintf("%.2f", s.P99Milliseconds),
		s.Errors, fmt.Sprintf("%.2f", s.RatioToHAProxy))
}

// ratioLine is the last line: CPU per request relative to HAProxy, or "-" if one of the two did not run.
func ratioLine(results []*result) string {
	ratios := map[string]string{contenderMux: "-", contenderHTTP: "-"}
	for _, s := range results {
		if s.RatioToHAProxy > 0 {
			ratios[s.Proxy] = fmt.Sprintf("%.2f", s.RatioToHAProxy)
		}
	}
	return fmt.Sprintf("ratio to haproxy: mux %s http %s\n", ratios[contenderMux], ratios[contenderHTTP])
}

// TestProxiesAtHalf measures response times at half the rate that saturates HAProxy, in turns.
//
// Requests are sent at random times, and a request's latency counts from when it was due. If load generator, back ends and proxy share
// two cores, these are 80 % busy at half of saturation. Whenever the cores are slower for a moment, a queue forms on all connections, and
// small differences in CPU decide its length. So p99 differs more between runs than between proxies; -half-part 0.25 is more stable.
func TestProxiesAtHalf(t *testing.T) {
	at := startBackends(t, backendCount)
	all := startAll(t, at, plainOneCore)
	rate := saturation(t, all) * *halfPart
	results := newResults(all, headline)
	for round := range *halfRounds {
		fmt.Fprintf(os.Stderr, "round %d of %d: %.0f requests/s\n", round+1, *halfRounds, rate)
		for turn := range all {
			i := (turn + round) % len(all)
			spec := headline.spec(all[i])
			spec.Rate, spec.Time = rate, *halfTime
			results[i].add(runLoad(t, spec))
		}
	}
	var table figures
	table.add("proxy", "requests/s", "CPU µs/request", "p50 ms", "p99 ms", "errors", "p99/haproxy")
	for _, s := range summarize(results) {
		table.add(s.Proxy, fmt.Sprintf("%.0f", s.RequestsPerSecond), fmt.Sprintf("%.1f", s.CPUMicroseconds), fmt.Sprintf("%.2f", s.P50Milliseconds),
			fmt.Sprintf("%.2f", s.P99Milliseconds), s.Errors, fmt.Sprintf("%.2f", s.RatioOfP99ToHAProxy))
	}
	table.print(fmt.Sprintf("proxies at %g of saturation, 64 connections, answers of 64 bytes, medians of %d rounds of %v", *halfPart, *halfRounds, *halfTime))
}

// TestProxiesIdle measures the memory of idle connections that each carried a request. What each costs is measured for the second
// half of them, so that it does not include the workers and buffers of the requests.
func TestProxiesIdle(t *testing.T) {
	at := startBackends(t, backendCount)
	var table figures
	table.add("proxy", "connections", "resident MiB", "KiB for each", "errors")
	for _, proxy := range startAll(t, at, plainOneCore) {
		before := residentOf(t, proxy.process.PID())
		held := runLoad(t, loadSpec{Address: proxy.address, PIDs: proxy.pids(), Connections: *idleConnections, Size: 64, Idle: true, Time: idleFor})
		each := float64(held.Resident-held.ResidentAtHalf) / 1024 / float64(*idleConnections/2)
		table.add(proxy.name, 0, before, "", 0)
		table.add(proxy.name, held.Requests, held.Resident>>20, fmt.Sprintf("%.1f", each), held.Errors)
	}
	table.print("memory of idle connections")
}

// saturation returns the rate that HAProxy reaches, or the first proxy if HAProxy is not installed.
func saturation(t testing.TB, all []running) float64 {
	proxy := all[0]
	for _, candidate := range all {
		if candidate.name == contenderHAProxy {
			proxy = candidate
		}
	}
	var rates []float64
	for range 3 {
		figures := runLoad(t, headline.spec(proxy))
		rates = append(rates, float64(figures.Requests)/figures.Elapsed.Seconds())
	}
	return median(rates)
}
