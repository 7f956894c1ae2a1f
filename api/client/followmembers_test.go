package client

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
)

// listing responds to beats and probes as a member of testCluster that has a list.
func listing(list string) http.HandlerFunc {
	return in(testCluster, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(api.HeaderMembers, list)
		respond(api.BeatResponse{})(w, r)
	})
}

// switched is a host whose handler can be replaced.
type switched struct{ atomic.Value }

func switchedTo(handler http.HandlerFunc) *switched {
	s := &switched{}
	s.Store(handler)
	return s
}

func (s *switched) serve(w http.ResponseWriter, r *http.Request) { s.Load().(http.HandlerFunc)(w, r) }

// following is open for a client that follows the members of testCluster.
func following(t *testing.T, hosts inMemory, dir string) *Client {
	client := open(t, hosts)
	client.FollowMembers(dir)
	t.Cleanup(client.Close)
	(&watcher{client: client, have: viewAt(t, testCluster, api.Version{Generation: 1, Number: 1})}).setCluster()
	return client
}

// beatAtOnce checks that a beat waits for no address, and then lets the probes end.
func beatAtOnce(t *testing.T, client *Client, succeeds bool) {
	t.Helper()
	began := time.Now()
	_, err := client.Beat(t.Context(), "n1", api.Beat{})
	if (err == nil) != succeeds || time.Since(began) > 0 {
		t.Fatalf("the beat took %v, error %v", time.Since(began), err)
	}
	time.Sleep(2 * memberProbeTimeout)
}

// TestReplacedMemberCostsNoTime: whatever becomes of the given address, beats go to the new member, also after a restart.
func TestReplacedMemberCostsNoTime(t *testing.T) {
	f := func(afterwards http.HandlerFunc) {
		synctest.Test(t, func(t *testing.T) {
			old := switchedTo(listing("new:7400"))
			hosts, dir := inMemory{"a": old.serve, "new": listing("new:7400")}, t.TempDir()
			client := following(t, hosts, dir)
			beatAtOnce(t, client, true)
			old.Store(afterwards)
			time.Sleep(memberProbePauseMax)
			beatAtOnce(t, client, true)
			client.Close()

			restarted := following(t, hosts, dir)
			beatAtOnce(t, restarted, true)
			if got := restarted.Addresses(); !slices.Equal(got, []string{"http://new:7400"}) {
				t.Errorf("another client would begin with %v", got)
			}
		})
	}
	f(hang)
	f(in(otherCluster, respondProblem(api.CodeWrongCluster)))
}

// TestBehindATunnel: listed addresses that do not lead to the cluster get only probes, also while the given one fails.
func TestBehindATunnel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works := listing("far:7400,foreign:7400")
		tunnel := switchedTo(works)
		client := following(t, inMemory{"a": tunnel.serve, "far": hang, "foreign": in(otherCluster, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/livez" || len(r.Header) > 0 {
				t.Errorf("another cluster got %s with %v", r.URL, r.Header)
			}
		})}, "")
		beatAtOnce(t, client, true)
		tunnel.Store(respondText(http.StatusBadGateway, ""))
		beatAtOnce(t, client, false)
		tunnel.Store(works)
		beatAtOnce(t, client, true)
	})
}

// TestGivenAddressComesBack: a load balancer that was absent gets requests again when the listed members fail.
func TestGivenAddressComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		works, fails := listing("direct:7400"), respondText(http.StatusBadGateway, "")
		balancer, direct := switchedTo(works), switchedTo(works)
		client := following(t, inMemory{"a": balancer.serve, "direct": direct.serve}, "")
		beatAtOnce(t, client, true)
		balancer.Store(fails)
		time.Sleep(time.Hour)
		balancer.Store(works)
		direct.Store(fails)
		beatAtOnce(t, client, false)
		beatAtOnce(t, client, true)
	})
}

func TestListsThatAreIgnored(t *testing.T) {
	f := func(cluster api.ClusterID, text string, want bool) {
		t.Helper()
		m := newMembers([]string{"http://a:1"}, 0)
		m.expectListsOf(testCluster)
		if got := m.setList(memberList{cluster, strings.Split(text, ",")}); got != want {
			t.Errorf("%q of %s: taken is %v", text, cluster, got)
		}
	}
	f(testCluster, "b:1,[::1]:2", true)
	f(otherCluster, "b:1", false)
	f(testCluster, "", false)
	f(testCluster, "b:1,c:1/path", false)
	f(testCluster, strings.Repeat("b:1,", listedMax)+"b:1", false)
}

func TestFormerMembersAreForgotten(t *testing.T) {
	m := newMembers([]string{"http://a:1"}, 0)
	m.expectListsOf(testCluster)
	for i := range 100 {
		m.setList(memberList{testCluster, []string{fmt.Sprintf("b%d:1", i), fmt.Sprintf("c%d:1", i)}})
	}
	if len(m.all) != 5 || len(m.doubtful()) != 3 {
		t.Errorf("the addresses are %v", m.all)
	}
}

func TestSavedMembers(t *testing.T) {
	dir := t.TempDir()
	if err := (memberFile{dir, []string{"a:1", "b:1"}}).save(memberList{testCluster, []string{"b:1", "c:1"}}); err != nil {
		t.Fatal(err)
	}
	f := func(given, want string) {
		t.Helper()
		if got := strings.Join(SavedMembers(dir, strings.Fields(given)), " "); got != want {
			t.Errorf("with %s: got %s, want %s", given, got, want)
		}
	}
	f("a:1 b:1", "a:1 b:1 c:1")
	f("https://b:1/ a:1", "https://b:1/ a:1 c:1")
	f("restored:1", "restored:1")
	path := filepath.Join(dir, memberFileName)
	saved, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, bytes.Replace(saved, []byte("c:1"), []byte("c:3"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	f("a:1 b:1", "a:1 b:1")
}
