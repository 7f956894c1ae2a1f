package tests

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/stead-io/stead/"

// importRule forbids a package to import others, directly or through other packages of the project.
type importRule struct {
	from   string   // a package with all its subpackages; empty: every package
	except []string // packages with their subpackages
	to     string   // prefix of the forbidden import paths, without module for those of the project
	alone  bool     // the subpackages of to are allowed
	direct bool     // only direct imports are forbidden
	reason string
}

// forbids reports whether an import path is one of those that the rule is about.
func (r importRule) forbids(path string) bool {
	if r.alone {
		return path == module+r.to
	}
	isLocal := strings.HasPrefix(path, module) && isIn(strings.TrimPrefix(path, module), r.to)
	return isLocal || strings.HasPrefix(path, r.to)
}

// sidecarPackages are those of a node that a service on the SDK does not get.
var sidecarPackages = []string{"nodesvc/sidecar", "nodesvc/archiveexport", "nodesvc/internal/state", "nodesvc/internal/supervision", "nodesvc/internal/hosting", "nodesvc/internal/forward", "nodesvc/internal/localport"}

// The packages of the command that run a plane, check its flags, or read its files.
var (
	withProxies = inCommand("commands/servers", "commands/setup")
	withMembers = inCommand("commands/servers", "commands/setup", "commands/dev", "dev", "commands/snapshot")
	withNodes   = inCommand("commands/servers", "commands/setup", "commands/dev", "service", "daemon", "commands/archiveexport")
)

func inCommand(names ...string) (packages []string) {
	for _, name := range names {
		packages = append(packages, "cmd/stead/internal/"+name)
	}
	return packages
}

var importRules = []importRule{
	{from: "controlplane", to: "dataplane", reason: "control plane, proxy and nodes share only api: each can be replaced alone"},
	{from: "controlplane", to: "nodesvc", reason: "control plane, proxy and nodes share only api: each can be replaced alone"},
	{from: "dataplane", to: "controlplane", reason: "a proxy must work without the control plane, and so without its code"},
	{from: "dataplane/internal", to: "dataplane/internal/forward", reason: "the way of a request uses the proxy's other parts; none of them knows it"},
	{from: "dataplane/internal/ports", to: "internal/routing", reason: "the ports know neither services nor nodes"},
	{from: "dataplane/internal/nodehealth", to: "dataplane/internal/inbound", reason: "the health of nodes knows requests only as waiters"},
	{from: "dataplane", to: "nodesvc", reason: "control plane, proxy and nodes share only api: each can be replaced alone"},
	{from: "nodesvc", to: "controlplane", reason: "services import nodesvc; they must not get Raft with it"},
	{from: "nodesvc", to: "dataplane", reason: "services import nodesvc; they must not get the proxy with it"},
	{from: "nodesvc", except: []string{"nodesvc/collector", "nodesvc/kv", "nodesvc/sidecar", "nodesvc/archiveexport"}, to: "github.com/prometheus/", direct: true, reason: "a service may use other metrics; those that want Prometheus import nodesvc/collector (Pebble imports the library too, but registers nothing)"},
	{from: "nodesvc", except: []string{"nodesvc/collector", "nodesvc/kv", "nodesvc/sidecar", "nodesvc/archiveexport"}, to: "nodesvc/collector", reason: "a service may use other metrics; those that want Prometheus import nodesvc/collector"},
	{from: "nodesvc", except: sidecarPackages, to: "nodesvc/internal/state", reason: "these packages serve only the sidecar; what every kind of node needs is in nodesvc/internal/keys, or beside it"},
	{from: "nodesvc", except: sidecarPackages, to: "nodesvc/internal/supervision", reason: "these packages serve only the sidecar; what every kind of node needs is in nodesvc/internal/keys, or beside it"},
	{from: "", except: []string{"nodesvc/sidecar", "nodesvc/internal/hosting"}, to: "nodesvc/internal/hosting", direct: true, reason: "imports run one way: hosting, sidecar, package nodesvc, keys. Only nodesvc/sidecar attaches hosting"},
	{from: "nodesvc", except: []string{"nodesvc/sidecar", "nodesvc/archiveexport", "nodesvc/internal/hosting"}, to: "nodesvc/internal/hosting", reason: "imports run one way: hosting, sidecar, package nodesvc, keys. A service that imports the SDK must not get hosting with it"},
	{from: "nodesvc/internal/keys", to: "nodesvc", alone: true, reason: "imports run one way: hosting, sidecar, package nodesvc, keys. Every kind of node uses these packages, so they declare what they need of it"},
	{from: "nodesvc/internal/keys", to: "nodesvc/internal/node", alone: true, reason: "package node composes the parts of a node, so they declare what they need of it"},
	{from: "nodesvc/internal/replication/transfer", to: "nodesvc/internal/replication/slotlog", reason: "a transfer needs somewhere to store the state, not a log"},
	{from: "nodesvc/internal/replication", to: "internal/archive/bucket", reason: "replication needs only internal/archive/record; the S3 client enters a service through nodesvc/internal/archiving, whose comment says why"},
	{from: "api", to: "controlplane", reason: "the contract depends on none of the programs that use it"},
	{from: "api", to: "dataplane", reason: "the contract depends on none of the programs that use it"},
	{from: "api", to: "nodesvc", reason: "the contract depends on none of the programs that use it"},
	{from: "internal", to: "controlplane", reason: "internal has what several programs share; code that needs one of them belongs below that one"},
	{from: "internal", to: "dataplane", reason: "internal has what several programs share; code that needs one of them belongs below that one"},
	{from: "internal", to: "nodesvc", reason: "internal has what several programs share; code that needs one of them belongs below that one"},

	{from: "controlplane/internal/httpapi", to: "controlplane/internal/peers", reason: "the API uses a Control; how members find each other is not part of HTTP"},
	{from: "controlplane/internal/httpapi", to: "controlplane/internal/consensus", reason: "the API uses a Control, so that it does not depend on Raft"},
	{from: "controlplane/internal/webhooks", to: "controlplane/internal/consensus", reason: "webhooks use a Log, so that they do not depend on Raft"},
	{from: "controlplane/internal/webhooks", to: "controlplane/internal/httpapi", reason: "events have the form that api defines"},
	{from: "", except: []string{"controlplane/internal/consensus"}, to: "github.com/hashicorp/", direct: true, reason: "only controlplane/internal/consensus imports Raft, so that it can be replaced"},
	{from: "", except: []string{"controlplane/internal/dns", "cmd/stead/internal/nodesync", "internal/testkit/acme"}, to: "github.com/miekg/dns", direct: true, reason: "only controlplane/internal/dns and nodesync handle DNS messages; other packages use rosters"},
	{from: "", except: []string{"dataplane/internal/tracing"}, to: "go.opentelemetry.io/", direct: true, reason: "only dataplane/internal/tracing imports OpenTelemetry, in a goroutine that delays no request"},
	{from: "", except: []string{"dataplane/internal/floating/netif"}, to: "github.com/vishvananda/", direct: true, reason: "only dataplane/internal/floating/netif changes the addresses of the host"},
	{from: "", except: []string{"internal/archive/bucket"}, to: "github.com/minio/", direct: true, reason: "only internal/archive/bucket speaks S3; other packages use a Bucket"},
	{from: "", except: []string{"controlplane/internal/issuer"}, to: "github.com/mholt/", direct: true, reason: "only the leader's issuer speaks ACME, so that no handshake can cause an order"},
	{from: "", except: []string{"cmd/stead/internal/image", "tests", "internal/testkit"}, to: "github.com/google/go-containerregistry", direct: true, reason: "only the command reads images, so that no node depends on a registry"},
	{from: "controlplane/internal/dns", to: "internal/control/fsm", reason: "DNS responds from rosters and works without a leader; it does not need the replicated state"},
	{from: "internal/control/fsm/archives", to: "internal/control/fsm/ringstate", reason: "the archives know nodes only by an interface, so that they cannot depend on where slots are"},
	{from: "controlplane/internal/dns", to: "controlplane/internal/consensus", reason: "DNS responds from rosters and works without a leader; it does not need Raft"},
	{from: "", except: []string{"dataplane/internal/admin", "dataplane/internal/inbound", "tests"}, to: "github.com/valyala/fasthttp", direct: true, reason: "fasthttp serves the proxy's two ports; other servers use net/http, which notices a client that disconnects"},
	{from: "", except: pebbleUsers, to: "github.com/cockroachdb/", direct: true, reason: "Pebble stores the state of slots and the replication log; services choose their own storage"},
	{from: "", except: []string{"cmd/stead/internal/split/sqlconn", "examples/sqlite", "internal/integrity", "nodesvc/internal/state/sqlquery", "tests/chaos"}, to: "modernc.org/", direct: true, reason: "SQLite is only for an example, for integrity checks before an import and after a test, for a split, which must read rows and build indexes, and for operators' queries, in a process of their own; nodes replicate databases by their documented format"},
	{from: "nodesvc", except: []string{"nodesvc/sidecar", "nodesvc/archiveexport", "nodesvc/internal/state/keyquery", "nodesvc/internal/state/sqlquery"}, to: "modernc.org/", reason: "only the sidecar runs queries; services import nodesvc, and must not get SQLite with it"},
	{from: "cmd/stead/internal/split", to: "api", direct: true, reason: "a split knows nothing of clusters: its caller names the database of each key"},
	{from: "nodesvc/kv", to: "nodesvc/internal/replication", direct: true, reason: "the key-value store reaches replication only through the node, as every service does"},
	{from: "nodesvc/sidecar", to: "nodesvc/internal/replication", direct: true, reason: "the sidecar reaches replication only through the node, as every service does"},
	{from: "examples", to: "nodesvc/internal/replication", direct: true, reason: "examples show what a service imports: only the SDK"},
	{from: "", except: []string{"cmd", "tests"}, to: "github.com/spf13/", direct: true, reason: "only cmd reads flags and environment variables; packages get a Config"},
	{from: "cmd/stead/nodemain", to: "controlplane", reason: "services import nodemain; they must not get Raft with it"},
	{from: "cmd/stead/nodemain", to: "dataplane", reason: "services import nodemain; they must not get the proxy with it"},
	{from: "cmd/stead/nodemain", to: "nodesvc/sidecar", reason: "services import nodemain; they must not get hosting and SQLite with it"},
	{from: "cmd/stead/internal", except: withNodes, to: "nodesvc", reason: "a command that only calls the API needs no code of a node; internal/nodecall has the paths and messages"},
	{from: "cmd/stead/internal", except: withMembers, to: "controlplane", reason: "a command that only calls the API needs no code of a member"},
	{from: "cmd/stead/internal", except: withProxies, to: "dataplane", reason: "a command that only calls the API needs no code of a proxy"},
	{from: "cmd/stead/internal", except: []string{"cmd/stead/internal/commands"}, to: "cmd/stead/internal/commands", reason: "imports run one way: main, commands, then cli and the packages that do the work"},
	{from: "", to: "github.com/dgryski/", reason: "other hash rings are only for the comparison in tests/bench"},
	{from: "", to: "github.com/serialx/", reason: "other hash rings are only for the comparison in tests/bench"},
	{from: "", to: "github.com/stathat/", reason: "other hash rings are only for the comparison in tests/bench"},
	{from: "", to: "github.com/golang/groupcache", reason: "other hash rings are only for the comparison in tests/bench"},
	{from: "", except: []string{"api/ring"}, to: "github.com/dchest/siphash", direct: true, reason: "only api/ring hashes keys, so that every process does it in the same way"},
}

// purePackages get time, seeds and I/O as arguments, so that tests can fuzz and replay them.
var purePackages = []string{
	"api", "api/ring", "api/ownership", "internal/http/forwarded", "internal/shardkey", "internal/explain", "internal/routetable", "internal/http/wire",
	"internal/control/fsm", "internal/control/planner", "internal/control/liveness", "controlplane/internal/membership", "controlplane/internal/traffic", "cmd/stead/internal/simulate",
	"internal/control/fsm/clusterinfo", "internal/control/fsm/sharedlist", "internal/control/fsm/wanttable", "internal/control/fsm/history",
	"internal/control/fsm/ringstate", "internal/control/fsm/archives", "internal/control/fsm/tenants",
	"internal/control/balance", "internal/control/cuts", "internal/lifecheck", "internal/margin", "internal/sessions",
	"cmd/stead/internal/nodesync/decide", "cmd/stead/internal/setup/spec", "cmd/stead/internal/setup/plan", "nodesvc/internal/state/keydir/verdict",
	"nodesvc/internal/hosting/network/reach", "nodesvc/internal/hosting/perkey/decide",
}

// impureImports may not be imported by pure packages.
var impureImports = []string{
	"os", "os/exec", "io/fs", "log", "log/slog", "math/rand", "math/rand/v2", "crypto/rand", "sync", "sync/atomic", "syscall", "context",
}

// standardLibraryOnly are packages whose users should need nothing else.
var standardLibraryOnly = []string{"api", "api/transport", "internal/resolver", "internal/durable", "internal/build", "internal/random", "internal/http/muxframes"}

// rootPackages connect the parts of a program. Only commands and tests import them.
var rootPackages = []string{"controlplane", "dataplane"}

type goPackage struct {
	ImportPath string
	Name       string
	GoFiles    []string
	Imports    []string
	Deps       []string
}

// name is the import path without the module.
func (p goPackage) name() string { return strings.TrimPrefix(p.ImportPath, module) }

var goList = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-C", "..", "-tags", "bench,chaos,e2e", "-json=ImportPath,Name,GoFiles,Imports,Deps", "./...").Output()
})

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	output, err := goList()
	if err != nil {
		t.Fatalf("cannot list packages: %v", err)
	}
	var packages []goPackage
	decoder := json.NewDecoder(strings.NewReader(string(output)))
	for {
		var p goPackage
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	if len(packages) < 10 {
		t.Fatalf("found only %d packages", len(packages))
	}
	return packages
}

// isIn reports whether a package is parent or one of its subpackages.
func isIn(name, parent string) bool {
	return parent == "" || name == parent || strings.HasPrefix(name, parent+"/")
}

func TestImportRules(t *testing.T) {
	for _, p := range listPackages(t) {
		for _, rule := range importRules {
			if !isIn(p.name(), rule.from) || slices.ContainsFunc(rule.except, func(parent string) bool { return isIn(p.name(), parent) }) {
				continue
			}
			imports := p.Deps
			if rule.direct {
				imports = p.Imports
			}
			for _, path := range imports {
				if rule.forbids(path) {
					t.Errorf("%s must not import %s: %s", p.name(), path, rule.reason)
				}
			}
		}
	}
}

func TestOnlyCommandsAndTestsImportRootPackages(t *testing.T) {
	for _, p := range listPackages(t) {
		if isIn(p.name(), "cmd") || isIn(p.name(), "tests") {
			continue
		}
		for _, root := range rootPackages {
			if slices.Contains(p.Imports, module+root) {
				t.Errorf("%s must not import %s: only commands and tests start whole programs", p.name(), root)
			}
		}
	}
}

func TestPurePackages(t *testing.T) {
	for _, p := range listPackages(t) {
		if !slices.Contains(purePackages, p.name()) {
			continue
		}
		for _, path := range p.Imports {
			if slices.Contains(impureImports, path) {
				t.Errorf("%s must not import %s: it gets time, seeds and I/O as arguments, so that tests can fuzz and replay it", p.name(), path)
			}
		}
	}
}

func TestStandardLibraryOnly(t *testing.T) {
	for _, p := range listPackages(t) {
		if !slices.Contains(standardLibraryOnly, p.name()) {
			continue
		}
		for _, path := range p.Deps {
			if first, _, _ := strings.Cut(path, "/"); strings.Contains(first, ".") && !strings.HasPrefix(path, module) {
				t.Errorf("%s must not import %s: its users should need only the standard library", p.name(), path)
			}
		}
	}
}

func TestProductionCodeDoesNotImportTesting(t *testing.T) {
	for _, p := range listPackages(t) {
		if !isIn(p.name(), "tests") && !isIn(p.name(), "internal/testkit") && slices.Contains(p.Imports, "testing") {
			t.Errorf("%s must not import testing: test code belongs in _test.go files, tests and internal/testkit", p.name())
		}
	}
}

func TestPackageNamesSayWhatTheyHold(t *testing.T) {
	for _, p := range listPackages(t) {
		name := p.name()[strings.LastIndex(p.name(), "/")+1:]
		if slices.Contains([]string{"util", "utils", "common", "helpers", "types", "models", "misc"}, name) {
			t.Errorf("%s needs a name that says what it holds", p.name())
		}
	}
}
