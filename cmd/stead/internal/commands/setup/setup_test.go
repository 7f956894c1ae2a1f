package setup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

const oneMachine = "[machines]\nm1 = 'root@127.0.0.9'\n"

func readSpec(text string) (*spec.Spec, error) {
	s, err := spec.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return s, CheckSpec(s)
}

func TestSetupNamesMistakes(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := readSpec(oneMachine + text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
	f("m2 = root@b", ":3: expected value")
	f("m2 = '-v'", `:3: m2: "-v" is not`)
	f("m2 = 'b:99999'", ":3: m2: ")
	f("m2 = 'ann@127.0.0.9'", ":3: m2 has the same")
	f("m2 = { ssh = 'b', adress = 'c' }", `:3: cannot use "adress"`)
	f("m2 = { ssh = 'b', address = 'c:7400' }", ":3: m2: the address")
	f("'../m2' = 'b'", ":3: the name")
	f("package = 'stead.deb'", ":3: package belongs above")
	f("[nodes]", `:3: "nodes" does not belong`)
	f("[proxy]\ndeadline = 5", `:4: deadline: "5" is no valid duration`)
	f("[proxy]\nlisten = 80\nmux = 'off'", ":4: ")
	f("[proxy]\nreplicas = 1", ":4: stead proxy has no flag --replicas; it belongs below [control]")
	f("[proxy]\ninsecure = true", ":4: insecure cannot be set")
	f("[control]\nkeys = 'hots:{key}'\nslots = 256", ":4: ")
	f("[control]\nreplicas = 2", ":4: 2 replicas need")
	f("[control]\ngroups = 8", ":4: groups needs per-key or sqlite")
	f("[control]\ngroups = 8\n[node]\nper-key = true\ncommand = ['app', '{port}', '{data}']", "<nil>")
	f("[control]\nslots = [256]", ":4: slots: it has one value")
	f("[control]\nno-key = 'any'\nno_key = 'any'", ":5: no-key is already set in line 4")
	f("[node]\ncommand = 'app --port 1'", ":4: command is a list")
	f("[node]\ncommand = [\"a\\u0000\"]", ":4: ")
	f("[node]\nper-key = true", ":4: without a command")
	f("[node]\ncommand = ['app']\nidle = '1m'", ":5: --idle needs --per-key")
	f("[node]\ncommand = ['app']\nper-key = true\ntemplate = 'seed'", ":6: template: ")
	f("[image]\nimage = 'notes.tar'", ":4: an image needs per-key")
	f("[node]\nper-key = true\nallow-deploy = true\n[image]\nport = 80", ":7: the section needs image")
	f("[image]\nimage = 'notes.tar'\nvolume = ['data']", `:5: --volume "data" is not`)
	f("[image]\nimage = 'notes.tar'\ncommand = 'serve --all'", ":5: command is a list")
	f("[node]\nper-key = true\nallow-deploy = true\n[image]\nport = 80\nimage = 'notes.tar'\nvolume = []\ncommand = ['a,b', '']", "<nil>")
	f("[archive]\nurl = 's3://bucket/a'", ":4: a bucket needs")
	f("[archive]\nkeep = '7d'", ":4: the archive needs url")

	f("m2 = 'ssh://ann@[::1]:22'\r\n[control]\r\nNO_KEY = 'any'\nslots = '256'\nkeys = 'query:a,query:b'", "<nil>")
	f("[control]\nacme-email = 'a@example.com'\nacme-dns = true\ndns-listen = ':53'\ndns-zone = 'a.example.com'\nwebhook = ['https://a.example.com']", "<nil>")
	f("[proxy]\nlisten = ':8080'\nproxy-protocol = true\ntrusted-proxies = ['10.0.0.0/8']\naccess-log = 'json'\naccess-log-file = '/var/log/stead/a'", "<nil>")
	f("[proxy]\nvip = '10.0.0.100/24'\nvip-interface = 'eth9'", "<nil>")
	f("[node]\ncommand = ['app']\nallow-port = [443]\nshared = '/nowhere'\ntemplate = '/nowhere'\nper-key = true", "<nil>")
}

func TestSetupNamesMistakesOfServices(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if _, err := readSpec(oneMachine + text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
	const a = "[services.a]\n"
	f("[services]\na = 'b'", `:4: "a" is no service`)
	f("[[services]]\nname = 'a'", `"services" does not belong here`)
	f("[services.A_b]", ":3: the name of a service")
	f("[services.default]", ":3: the first service has the name default already")
	f(a+"route = '/a'", `:4: without a command, stead node has no flag --route; write routes = [`)
	f(a+"routes = ['/a/../b']", `:4: "/a/../b" is not a route`)
	f(a+"routes = '/a'\n[services.b]\nroutes = ['/a/']", ":6: [services.a] has the route /a already")
	f("[control]\nroutes = ['A.test']\n"+a+"routes = ['a.test']", ":6: the first service has the route a.test")
	f("[node]\nroutes = ['a.test']", "it belongs below [control] or [services.NAME]")
	f("[control]\nstateless = true", "it belongs below [services.NAME]")
	f(a+"machines = ['m2']", `:4: machines: "m2" is not below`)
	f(a+"machines = []", ":4: machines names no machine")
	f("m2 = 'b'\n"+a+"machines = ['m2']\nreplicas = 2", ":6: 2 replicas need")
	f(a+"service = 'b'", ":4: service cannot be set")
	f(a+"acme-email = 'a@example.com'", "it belongs below [control]")
	f(a+"url = 's3://a'", "it belongs below [services.a.archive]")
	f(a+"[services.a.node]\nttl = '5s'", ":4: a service has only the tables")
	f(a+"keys = 'hots:{key}'", ":4: ")
	f(a+"port = 80", ":4: port is not from 1024")
	f(a+"port = 8081", ":3: [services.a] and the proxies both have port 8081")
	f("[node]\ncommand = ['app']\n"+a+"port = 7502", ":5: [services.a] and the first service both have port 7502")
	f(a+"command = ['a']\nupstream = '127.0.0.1:8000'\n[services.b]\ncommand = ['b']\nupstream = 'localhost:8000'", "both have port 8000 on m1")
	f(a+"stateless = true", ":3: [services.a] keeps no state, so it needs nodes")
	f(a+"cache = true\ncommand = ['app']\nsqlite = '{key}.db'", "stead.toml:")
	f(a+"stateless = true\nnodes = []\nkeys = 'url'", ":6: a stateless service has no setting keys")
	f(a+"nodes = ['10.0.0.1']", ":4: nodes: entry 1: ")
	f(a+"nodes = ['a 10.0.0.1:80', 'b 10.0.0.1:80']", ":4: nodes: entry 2: an earlier entry has a")
	f(a+"nodes = []\ncommand = ['app']", ":4: nodes lists servers that you run yourself")
	f(a+"nodes = []\nstate = 'managed'", `:5: static nodes need state = "none"`)
	f(a+"nodes = []\ncheck = 'healthz'", `:5: --check: "healthz" is not`)
	f(a+"nodes = []\nsqlite = 'a.db'", ":5: for static nodes, stead nodes sync has no flag --sqlite")
	f(a+"[services.a.archive]\nurl = 's3://bucket/b'", "= true below [services.a]")
	f(a+"[archive]\nurl = 'file:///a'", ":5: [archive] is for the first service")
	f("[node]\n[archive]\nurl = 'file:///a'\n[services.a.archive]\nurl = 'file:///a/'", ":7: the first service has the archive file:///a")
	f("[control]\ntoken-file = '/opt/tokens'\n"+a+"per-key = true\nallow-deploy = true", ":4: tenants' programs could read token-file")
	var many strings.Builder
	for i := range api.ServicesMax {
		fmt.Fprintf(&many, "[services.s%d]\n", i)
	}
	f(many.String(), ":102: a cluster has at most 100 services")

	f("m2 = 'b'\n[node]\nmachines = ['m1']\n"+a+"machines = ['m2']\nport = 7500", "<nil>")
	f(a+"cache = true\nnodes = ['10.0.0.1:80']\ncheck = '/up'\n[services.b]\nstateless = true\ncommand = ['b']\nroutes = '/b'", "<nil>")
	f(a+"per-key = true\nallow-deploy = true\nkeys = ['host:{key}.a.test']\n[services.a.image]\nimage = 'a.tar'\nport = 80", "<nil>")
}

// FuzzSetupFile: what is accepted can be written and read again.
func FuzzSetupFile(f *testing.F) {
	f.Add(oneMachine + "[node]\ncommand = ['a \"b\" \\', '', \"\\n\"]\nper-key = true\nenv = ['A=$b,c']\nallow-port = [1, 2]\n[control]\nslots = 256")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := readSpec(text); err == nil {
			if again, err := readSpec(string(s.Format())); err != nil || !slices.Equal(again.Command, s.Command) || !slices.Equal(again.Format(), s.Format()) {
				t.Errorf("%v\n%s", err, s.Format())
			}
		}
	})
}
