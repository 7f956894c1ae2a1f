package nodesync

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"sigs.k8s.io/yaml"

	"github.com/stead-io/stead/cmd/stead/internal/kubernetes"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/testkit/kubeapi"
	"github.com/stead-io/stead/tests/cluster"
)

// expectRead reads a source. want is its answer, or "error: " and a part of the error.
func expectRead(t *testing.T, source Source, want string) {
	t.Helper()
	answer, err := source.Read(t.Context())
	if part, wantsError := strings.CutPrefix(want, "error: "); wantsError || err != nil {
		if err == nil || !wantsError || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v and %v, want %s", answer, err, want)
		}
		return
	}
	var words []string
	for _, server := range answer.Servers {
		words = append(words, fmt.Sprint(server.ID, "=", server.Address))
	}
	for _, id := range answer.Unresolved {
		words = append(words, fmt.Sprint(id, "=?"))
	}
	if answer.LacksIPv4 || answer.LacksIPv6 {
		words = append(words, fmt.Sprintf("lacks4=%t lacks6=%t", answer.LacksIPv4, answer.LacksIPv6))
	}
	if got := strings.Join(words, " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func writeFile(t *testing.T, path, content string, changed time.Time) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Error(err)
	}
	if err := os.Chtimes(path, changed, changed); err != nil {
		t.Error(err)
	}
}

func TestFile(t *testing.T) {
	file := File{filepath.Join(t.TempDir(), "servers")}
	expectRead(t, file, "error: no such file")
	expectRead(t, File{t.TempDir()}, "error: not a regular file")
	f := func(content, want string) {
		t.Helper()
		writeFile(t, file.path, content, time.Now().Add(-time.Hour))
		expectRead(t, file, want)
	}
	f("# none\n", "")
	f("\ufeff a \t10.0.0.1:80 # the first\r\n\r\nWeb.example.com:80\r\n[fd00::1]:80", "a=10.0.0.1:80 web.example.com-80=Web.example.com:80 ip6-fd00--1-80=[fd00::1]:80")
	f("\xff\xfea\x00 \x00b\x00:\x001\x00", "a=b:1")
	f("a h2c://b:1\na h2c://b:1\n", "a=h2c://b:1")
	long := strings.Repeat("a.", 40) + "com:80"
	f(long, strings.Repeat("a.", 25)+"a-"+digest(strings.Replace(long, ":", "-", 1))+"="+long)
	f("a 10.0.0.1:80\nb 10.0.", "error: line 2")
	f("a 10.0.0.1:80\na 10.0.0.2:80", "error: line 2: an earlier line has a at 10.0.0.1:80")
	f("a 10.0.0.1:80\nb 10.0.0.1:80", "error: line 2: an earlier line has a at this address")
	f("10.0.0.1:80 10.0.0.2:80", "error: line 1")
	f("a b c:1", "error: line 1")
	f(strings.Repeat("#", fileMax+1), "error: larger than")
}

func TestFileThatIsBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := File{filepath.Join(t.TempDir(), "servers")}
		writeFile(t, file.path, "a 10.0.0.1:80", time.Now())
		var writer sync.WaitGroup
		writer.Go(func() {
			time.Sleep(restTime / 2)
			writeFile(t, file.path, "a 10.0.0.1:8080\nb 10.0.0.2:8080\n", time.Now().Add(time.Hour)) // by another machine's clock
		})
		expectRead(t, file, "a=10.0.0.1:8080 b=10.0.0.2:8080")
		writer.Wait()
	})
}

// serveZone serves records over UDP and TCP. A fault, such as "web.test. AAAA", has a code for the response, or is one of the constants below.
func serveZone(t *testing.T, zone string, faults map[string]int) (address string) {
	var records []dns.RR
	parser := dns.NewZoneParser(strings.NewReader("$TTL 1\n"+zone), "test.", "")
	for record, ok := parser.Next(); ok; record, ok = parser.Next() {
		records = append(records, record)
	}
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		response, asked := new(dns.Msg).SetReply(query), query.Question[0]
		fault := faults[asked.Name+" "+dns.TypeToString[asked.Qtype]]
		response.Authoritative, response.Rcode, response.Truncated = fault != notItsZone, max(fault, 0), fault == truncatedAlways
		for _, record := range records {
			if header := record.Header(); header.Name == asked.Name && header.Rrtype == asked.Qtype && fault <= 0 && fault != notItsZone {
				response.Answer = append(response.Answer, record)
			}
		}
		if w.LocalAddr().Network() == "udp" {
			response.Truncate(dns.MinMsgSize)
			response.Truncated = response.Truncated && fault != trimmedSilently
		}
		_ = w.WriteMsg(response)
	})
	address = cluster.FreeAddress(t)
	for _, network := range []string{"udp", "tcp"} {
		started := make(chan error, 2)
		server := &dns.Server{Addr: address, Net: network, Handler: handler, NotifyStartedFunc: func() { started <- parser.Err() }}
		go func() { started <- server.ListenAndServe() }()
		if err := <-started; err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.Shutdown() })
	}
	return address
}

const (
	truncatedAlways = -1
	trimmedSilently = -2 // over UDP, as Consul does
	notItsZone      = -3
)

func TestDNS(t *testing.T) {
	f := func(name, zone string, faults map[string]int, want string) {
		t.Helper()
		source, err := NewDNS(name, serveZone(t, zone, faults))
		if err != nil {
			t.Fatal(err)
		}
		expectRead(t, source, want)
	}
	const web = "web A 10.0.0.2\nweb A 10.0.0.1\nweb AAAA fd00::1\n"
	f("Web.test:80", web, nil, "10.0.0.1-80=10.0.0.1:80 10.0.0.2-80=10.0.0.2:80 ip6-fd00--1-80=[fd00::1]:80")
	f("web.test:80", web, map[string]int{"web.test. A": dns.RcodeServerFailure}, "ip6-fd00--1-80=[fd00::1]:80 lacks4=true lacks6=false")
	f("localhost:80", "localhost. A 10.0.0.1\n", nil, "10.0.0.1-80=10.0.0.1:80") // whatever /etc/hosts says
	f("web.test:80", web, map[string]int{"web.test. AAAA": dns.RcodeRefused}, "10.0.0.1-80=10.0.0.1:80 10.0.0.2-80=10.0.0.2:80 lacks4=false lacks6=true")
	f("web.test:80", "web A 10.0.0.1\n", map[string]int{"web.test. A": truncatedAlways}, "error: truncated")
	f("web.test:80", "web A 10.0.0.1\n", map[string]int{"web.test. A": notItsZone}, "error: neither has the zone")
	f("other.test:80", web, nil, "error: neither A nor AAAA")
	f("web.test", web, nil, "error: add a port")

	const services = "web SRV 0 0 80 A\nweb SRV 1 0 80 b\nweb SRV 0 0 81 b\nweb SRV 0 0 80 c\nweb SRV 0 0 80 .\n" +
		"a A 10.0.0.9\na A 10.0.0.1\na AAAA fd00::1\nb AAAA fd00::2\n"
	const others = "b.test-80=[fd00::2]:80 b.test-81=[fd00::2]:81"
	f("web.test", services, nil, "a.test=10.0.0.1:80 "+others+" c.test=? c.test-80=?")
	f("web.test", services, map[string]int{"a.test. A": dns.RcodeServerFailure}, others+" a.test=? a.test-80=? c.test=? c.test-80=?")
	f("web.test", services, map[string]int{"web.test. SRV": dns.RcodeServerFailure}, "error: SERVFAIL")
	f("web.test", services, map[string]int{"web.test. SRV": truncatedAlways}, "error: truncated")

	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf("10.0.0.%d-80=10.0.0.%[1]d:80", i+1))
	}
	f("web.test:80", "$GENERATE 1-100 web A 10.0.0.$\n", nil, strings.Join(many, " ")) // too many for UDP
	f("web.test:80", "$GENERATE 1-100 web A 10.0.0.$\n", map[string]int{"web.test. A": trimmedSilently}, strings.Join(many, " "))
	f("web.test", "web SRV 0 0 80 a\n$GENERATE 1-100 a A 10.0.0.$\n", nil, "a.test=10.0.0.1:80")

	for _, name := range []string{"10.0.0.1:80", "web:http", "web:0", "http://web", "a b"} {
		if _, err := NewDNS(name, ""); err == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

// TestSearchDomains: all servers come from one name.
func TestSearchDomains(t *testing.T) {
	f := func(name string, faults map[string]int, want string) {
		t.Helper()
		servers, err := openNameServers(serveZone(t, "web.prod A 10.0.0.1\nweb AAAA fd00::2\ndb A 10.0.0.3\n", faults))
		source, errOfName := NewDNS(name, "")
		if err != nil || errOfName != nil {
			t.Fatal(err, errOfName)
		}
		servers.Search, servers.Ndots = []string{".", "prod.test", "test"}, 1
		expectRead(t, sourceFunc(func() (decide.Answer, error) { return source.readFrom(t.Context(), servers) }), want)
	}
	f("web:80", nil, "10.0.0.1-80=10.0.0.1:80")
	f("db:80", nil, "10.0.0.3-80=10.0.0.3:80")
	f("web.test.:80", nil, "ip6-fd00--2-80=[fd00::2]:80")
	f("web:80", map[string]int{"web.prod.test. A": dns.RcodeRefused}, "error: REFUSED")
}

func TestService(t *testing.T) {
	server, account := kubeapi.Start(t, "127.0.0.1:0", nil), t.TempDir()
	server.WriteAccount(t, account, "sync")
	host, port, _ := net.SplitHostPort(server.Address)
	kube, err := kubernetes.Open(host, port, account)
	if err != nil {
		t.Fatal(err)
	}
	defer kube.Close()
	f := func(name, list, want string) {
		t.Helper()
		var listed []any
		source, err := NewService(name)
		if err == nil {
			err = yaml.UnmarshalStrict([]byte(list), &listed)
		}
		if err != nil {
			t.Fatal(err)
		}
		server.SetEndpoints("web", listed)
		source.API = kube
		expectRead(t, source, want)
	}
	file, err := os.ReadFile("testdata/endpointslices.yaml")
	if err != nil {
		t.Fatal(err)
	}
	pods := string(file)
	f("web:http", pods, "10.0.0.4-8081=10.0.0.4:8081 outside=10.0.0.3:8081 web-0=10.0.0.10:8080")
	f("web:9000", pods, "web-0=10.0.0.10:9000")
	f("web", pods, "error: web:http, web:metrics")
	f("web:80", pods, "error: choose one of its pods' ports")
	f("other", pods, "error: no such Service")
	f("web", "[{ports: [{port: 80}], endpoints: [{addresses: [10.0.0.1]}]}]", "10.0.0.1-80=10.0.0.1:80")
	f("web", "[{ports: null}]", "")
}
