package setup

import (
	"fmt"
	"slices"
	"strings"
	"testing"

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
