//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

// teamCommandsMax is how many commands of Stead the page may need once the cluster runs. A loop counts for each of its three rounds.
const teamCommandsMax = 12

// team is the site of docs/services/several.md.
type team struct {
	t       *testing.T
	dir     string
	ports   map[string]string // by those on the page
	control *client.Client
	http    *http.Client

	mu     sync.Mutex
	served map[string]int      // by service
	failed map[string][]string // the same, since the last kill
	notes  map[string][]string // that were acknowledged, by tenant
}

// TestTeamPage: the page works as it is. Then a node of each service and the leader are killed under load. No write is lost, and no
// service fails a request because of another.
func TestTeamPage(t *testing.T) {
	t.Parallel()
	steps := blocks(t, "docs/services/several.md")
	needPrograms(t, "/usr/sbin/varnishd", "openssl", "curl", "python3")
	if commands := strings.Count(steps[2].script+steps[3].script, "bin/stead ") + 2; commands > teamCommandsMax {
		t.Errorf("the page needs %d commands", commands)
	}
	arguments, _ := devArguments(steps[0])
	dev(t, func(stdout *bufio.Reader, _ string) {
		summary := readSummary(t, stdout)
		site := followTeamPage(t, steps[1:], summary)
		ctx, stop := context.WithCancel(t.Context())
		var load sync.WaitGroup
		defer load.Wait()
		defer stop()
		for _, service := range []string{"default", "notes", "fleet", "assets"} {
			load.Go(func() { site.visit(ctx, service) })
		}
		pids := site.pids() // in the order of the page
		site.kill("default", pids[5])
		site.kill("fleet", pids[1])
		site.kill("assets", pids[3])
		site.kill("notes", pids[8])
		site.killLeader(summary)
		stop()
		load.Wait()
		site.checkNotes()
	}, arguments...)
}

func followTeamPage(t *testing.T, steps []block, summary devSummary) *team {
	site := &team{t: t, dir: t.TempDir(), ports: map[string]string{}, served: map[string]int{}, failed: map[string][]string{}, notes: map[string][]string{}}
	t.Cleanup(site.stop)
	var members []string
	for _, member := range summary.Control {
		members = append(members, strings.TrimPrefix(member.API, "http://"))
	}
	var err error
	if site.control, err = client.New(client.Config{Members: members}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(site.control.Close)
	var local []string
	for _, shown := range regexp.MustCompile(`\b8\d\d\d\b`).FindAllString(steps[0].script+steps[2].script, -1) {
		if site.ports[shown] == "" {
			site.ports[shown] = port(cluster.FreeAddress(t))
			local = append(local, shown, site.ports[shown])
		}
	}
	local = append(local, "$PWD/docs/caches/varnish.vcl", varnishRecipe.write(t, site.dir, "8000", site.ports["8000"]), "$PWD/bin/team", site.dir,
		"bin/team", site.dir, "bin/stead", cluster.Binary(t), "examples/", "../../examples/", " &\n", " & echo $! >>"+site.dir+"/pids\n")
	for i, step := range steps {
		runStep(t, step, strings.NewReplacer(local...), strings.Join(members, ","))
		if i == 0 {
			site.awaitServers()
		} else if i == 2 {
			site.awaitNodes()
		}
	}
	return site
}

// awaitServers waits as long as a reader takes to type the next block.
func (s *team) awaitServers() {
	for _, shown := range []string{"8000", "8001", "8002", "8011", "8012", "8021", "8022", "8443"} {
		wait.For(s.t, "the server at "+shown, func() bool {
			conn, err := net.Dial("tcp", "127.0.0.1:"+s.ports[shown])
			return err == nil && conn.Close() == nil
		})
	}
	certificate, err := os.ReadFile(s.dir + "/cert.pem")
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(certificate) {
		s.t.Fatalf("the page has made no certificate: %v", err)
	}
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, "127.0.0.1:"+s.ports["8443"])
	}
	s.http = &http.Client{Timeout: wait.Limit, Transport: &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
	s.t.Cleanup(s.http.CloseIdleConnections)
}

// awaitNodes returns when all nodes have their slots, and the proxies have those rings.
func (s *team) awaitNodes() {
	for name, nodes := range map[string]int{"default": 2, "notes": 3, "fleet": 2, "assets": 2} {
		service, err := s.control.ForService(name)
		if err != nil {
			s.t.Fatal(err)
		}
		wait.For(s.t, "the nodes of "+name, func() bool {
			shown, err := service.Cluster(s.t.Context())
			return err == nil && shown.Nodes.Up == nodes && shown.Unassigned == 0
		})
		awaitChanges(s.t, service)
		service.Close()
	}
}

func (s *team) pids() (pids []int) {
	written, _ := os.ReadFile(s.dir + "/pids") // the page may have failed before it has started any
	for word := range strings.FieldsSeq(string(written)) {
		pid, _ := strconv.Atoi(word)
		pids = append(pids, pid)
	}
	return pids
}

// stop ends the page's processes. They are not this one's children, so it waits until their ports are closed.
func (s *team) stop() {
	for _, pid := range s.pids() {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
	}
	for _, free := range s.ports {
		wait.For(s.t, "the server at "+free+" to end", func() bool {
			conn, err := net.Dial("tcp", "127.0.0.1:"+free)
			return err != nil || conn.Close() != nil
		})
	}
}

// visit sends requests to a service until ctx ends.
func (s *team) visit(ctx context.Context, service string) {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		tenant, note := fmt.Sprint("t", i%20), fmt.Sprintf("note %d\n", i)
		var got, want string
		switch service {
		case "default":
			got, want = s.send("GET", "www.team.localhost/?"+tenant, ""), "home\n"
		case "fleet":
			got, want = s.send("GET", "app.team.localhost/", "", "X-User", tenant), "home\n"
		case "assets":
			got, want = s.send("GET", "www.team.localhost/assets/a.css", ""), "p {}\n"
		case "notes":
			got, want = s.send("POST", "www.team.localhost/notes/"+tenant, strings.TrimSpace(note)), note
		}
		s.mu.Lock()
		if !strings.HasSuffix(got, want) {
			s.failed[service] = append(s.failed[service], got)
		} else if s.served[service]++; service == "notes" {
			s.notes[tenant] = append(s.notes[tenant], note)
		}
		s.mu.Unlock()
		<-tick.C
	}
}

// send returns the body of a response with status 200, and otherwise what went wrong.
func (s *team) send(method, url, body string, header ...string) string {
	request, err := http.NewRequest(method, "https://"+url, strings.NewReader(body))
	if err != nil {
		return err.Error()
	}
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}
	response, err := s.http.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Sprintf("%d %q %v", response.StatusCode, content, err)
	}
	return string(content)
}

// kill ends a node, and waits until its service knows that.
func (s *team) kill(service string, pid int) {
	s.withoutHarm(service, pid, func() bool {
		list, err := s.control.Services(s.t.Context())
		return err == nil && list.Find(service).Nodes.Down == 1
	})
}

func (s *team) killLeader(summary devSummary) {
	before, err := s.control.Cluster(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	for _, member := range summary.Control {
		if strings.HasPrefix(string(before.Leader), member.ID+"-") {
			s.withoutHarm("", member.PID, func() bool {
				after, err := s.control.Cluster(s.t.Context())
				return err == nil && after.Leader != before.Leader
			})
			return
		}
	}
	s.t.Fatalf("the leader %s is none of %v", before.Leader, summary.Control)
}

// withoutHarm kills a process. Until the cluster has noticed, and all services have served again, only the victim may fail requests.
func (s *team) withoutHarm(victim string, pid int, isNoticed func() bool) {
	s.awaitRequests()
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		s.t.Fatal(err)
	}
	wait.For(s.t, "the cluster to notice the kill in "+victim, isNoticed)
	s.awaitRequests()
	s.mu.Lock()
	defer s.mu.Unlock()
	for service, failures := range s.failed {
		if service != victim {
			s.t.Errorf("after a kill in %q, %s has failed %d requests, first with %s", victim, service, len(failures), failures[0])
		}
	}
	s.t.Logf("after a kill in %q, it has failed %d requests; served so far: %v", victim, len(s.failed[victim]), s.served)
	clear(s.failed)
}

// awaitRequests returns when each service has served a request for each tenant.
func (s *team) awaitRequests() {
	count := func(service string) int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.served[service]
	}
	needed := map[string]int{}
	for _, service := range []string{"default", "notes", "fleet", "assets"} {
		needed[service] = count(service) + 20
	}
	for service, least := range needed {
		wait.For(s.t, service+" to serve", func() bool { return count(service) >= least })
	}
}

func (s *team) checkNotes() {
	for tenant, notes := range s.notes {
		stored := s.send("GET", "www.team.localhost/notes/"+tenant, "")
		for _, note := range notes {
			if !strings.Contains(stored, note) {
				s.t.Fatalf("%s has lost %q; it has %q", tenant, note, stored)
			}
		}
	}
}
