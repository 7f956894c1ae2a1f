//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
)

var (
	librariesRelease   = flag.String("libraries-release", cluster.LastRelease, "the commit beside which the libraries are measured")
	librariesLanguages = flag.String("libraries-languages", "go,node,python", "the libraries that are measured")
	librariesFeatures  = flag.String("libraries-features", "read,write,record,refusal,alarm,session,client", "the features that are measured")
	librariesSizes     = flag.String("libraries-sizes", "200B,2MB", "the sizes of the state that are measured")
	librariesPython    = flag.String("libraries-python", "/usr/bin/python3", "a Python that has Flask, gunicorn and requests, as from Debian's packages")
	librariesRounds    = flag.Int("libraries-rounds", 5, "rounds of each row, after one that is not counted")
	librariesTime      = flag.Duration("libraries-time", 200*time.Millisecond, "duration of one turn")
)

const (
	// libraryWarmUp is how many requests each program gets first. Node.js compiles its code meanwhile.
	libraryWarmUp = 1500
	// libraryTurnMin is the least number of requests in a turn.
	libraryTurnMin = 3
	// libraryCalls is how many requests a direct client sends for each request that it gets.
	libraryCalls = 25
)

// libraryItems has the number of messages in a state of each size.
var libraryItems = map[string]int{"200B": 4, "2MB": 37_000}

// libraryFeatureNames are the values of -libraries-features.
var libraryFeatureNames = []string{"read", "write", "record", "refusal", "alarm", "session", "client"}

// TestLibraries measures the CPU time of a request in a service in Go, Express and Flask: without Stead, on the last release with its
// library, and on this build. The three take turns. One client sends one request at a time to one key, and checks each response. The time is
// that of the services, sidecars and proxy together, during the turn.
//
//	read     reads the state, in the cheapest way that the library documents
//	write    changes a number in a state that is replicated as a whole; in Go, the record is the whole state
//	record   changes that number by a record
//	refusal  sends a record that the service refuses
//	alarm    schedules an alarm, or sets a timer without Stead
//	session  changes the number in a session; only the package for Node.js has a store for sessions
//	client   is read, sent by a program in the same language, whose time counts too: directly to the node, or to the service alone
func TestLibraries(t *testing.T) {
	features := chosen(t, *librariesFeatures, libraryFeatureNames...)
	sizes := chosen(t, *librariesSizes, "200B", "2MB")
	builds := libraryBuilds(t)
	var table figures
	table.add("", "feature", "state", "without Stead", *librariesRelease, "this build", "its range", "/ without", "/ "+*librariesRelease)
	for _, language := range chosenLanguages(t) {
		t.Run(language.name, func(t *testing.T) {
			release, today := language.prepare(t, builds[0].source), language.prepare(t, builds[1].source)
			sides := []*librarySide{startWithoutStead(t, today), startOnStead(t, language, release, builds[0].binary), startOnStead(t, language, today, builds[1].binary)}
			for _, side := range sides {
				side.warmUp(t)
			}
			for _, feature := range features {
				for _, size := range sizes {
					if feature != "session" || language.name == "node" {
						table.add(append([]any{language.name, feature, size}, measureFeature(t, sides, feature, size)...)...)
					}
				}
			}
		})
	}
	table.print(fmt.Sprintf("CPU µs/request, medians of %d rounds of %v", *librariesRounds, *librariesTime))
}

// chosen returns the words of a flag's value.
func chosen(t *testing.T, list string, known ...string) []string {
	words := strings.Split(list, ",")
	for _, word := range words {
		if !slices.Contains(known, word) {
			t.Fatalf("%q is none of %q", word, known)
		}
	}
	return words
}

func chosenLanguages(t *testing.T) []libraryLanguage {
	names := chosen(t, *librariesLanguages, "go", "node", "python")
	return slices.DeleteFunc(slices.Clone(libraryLanguages), func(language libraryLanguage) bool { return !slices.Contains(names, language.name) })
}

// measureFeature returns the figures of a row.
func measureFeature(t *testing.T, sides []*librarySide, feature, size string) []any {
	loads, costs := make([]*libraryLoad, len(sides)), make([][]float64, len(sides))
	for i, side := range sides {
		loads[i] = side.fill(t, feature, size, libraryItems[size])
		loads[i].turn()
	}
	for round := range *librariesRounds {
		for turn := range sides {
			i := (turn + round) % len(sides)
			costs[i] = append(costs[i], loads[i].turn())
		}
	}
	alone, release, today := costs[0], costs[1], costs[2]
	whole := func(value float64) string { return fmt.Sprintf("%.0f", value) }
	return []any{
		whole(median(alone)), whole(median(release)), whole(median(today)), whole(slices.Min(today)) + " to " + whole(slices.Max(today)),
		fmt.Sprintf("%.1f", medianRatio(today, alone)), fmt.Sprintf("%.2f", medianRatio(today, release)),
	}
}

// libraryLoad sends the requests of one feature to one key. Responses have the state's count and the number of its messages.
type libraryLoad struct {
	t            *testing.T
	side         *librarySide
	web          *http.Client
	feature      string
	path         string
	count, items int
}

// fill gives a new key a state with so many messages.
func (s *librarySide) fill(t *testing.T, feature, name string, items int) *libraryLoad {
	jar, _ := cookiejar.New(nil) // never fails
	l := &libraryLoad{t: t, side: s, feature: feature, items: items, web: &http.Client{Transport: &http.Transport{}, Jar: jar, Timeout: cluster.Timeout}}
	t.Cleanup(l.web.CloseIdleConnections)
	key, action := feature+"-"+name, "fill"
	switch feature {
	case "refusal":
		key = "record-" + key
	case "session":
		action = feature
	}
	l.path = "/keys/" + key + "/"
	l.expect(http.MethodPost, fmt.Sprint(s.url, l.path, action, "?items=", items), http.StatusOK, l.summary())
	return l
}

func (s *librarySide) warmUp(t *testing.T) {
	for _, feature := range []string{"write", "client"} {
		load := s.fill(t, feature, "warm", 1)
		for sent := 0; sent < libraryWarmUp/2; {
			sent += load.send()
		}
	}
}

// turn returns the microseconds of CPU for each request.
func (l *libraryLoad) turn() float64 {
	pids := familyOf(l.side.servers...)
	if l.feature == "client" {
		pids = append(pids, familyOf(l.side.caller)...)
	}
	sent, before, end := 0, cpuNanoseconds(pids), time.Now().Add(*librariesTime)
	for sent < libraryTurnMin || time.Now().Before(end) {
		sent += l.send()
	}
	return float64((cpuNanoseconds(pids) - before).Microseconds()) / float64(sent)
}

// send returns how many requests the service has got.
func (l *libraryLoad) send() int {
	target := l.side.url + l.path + l.feature
	switch l.feature {
	case "read":
		l.expect(http.MethodGet, target, http.StatusOK, l.summary())
	case "refusal":
		l.expect(http.MethodPost, target, http.StatusConflict, "")
	case "alarm":
		l.expect(http.MethodPost, target, http.StatusOK, "")
	case "client":
		called := url.QueryEscape(l.side.calledURL + l.path + "read")
		l.expect(http.MethodPost, fmt.Sprint(l.side.callerURL, "/call?times=", libraryCalls, "&url=", called), http.StatusOK, l.summary())
		return libraryCalls
	default:
		l.count++
		l.expect(http.MethodPost, target, http.StatusOK, l.summary())
	}
	return 1
}

func (l *libraryLoad) summary() string { return fmt.Sprint(l.count, l.items) }

func (l *libraryLoad) expect(method, url string, status int, want string) {
	request, err := http.NewRequest(method, url, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	response, err := l.web.Do(request)
	if err != nil {
		l.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status || string(body) != want {
		l.t.Fatalf("%s %s: %s %.300q, %v; want %d %q", method, url, response.Status, body, err, status, want)
	}
}
