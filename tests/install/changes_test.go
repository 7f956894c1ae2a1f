//go:build e2e && linux

package install

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// oddText means something in shells, units, environment files and TOML.
const oddText = "it's \"a\" $HOME ${USER} $$ %h %% `id` \\n \\ # ; ü\ttab\nline \\"

// TestSetupChanges changes a cluster under load by stead setup apply alone. No request to a machine that stays fails, and no write is lost.
func TestSetupChanges(t *testing.T) {
	debian := debianRoot(t)
	cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return
	}
	l := startMachines(t, debian)
	l.machines = append(l.machines, l.boot(t, 4))
	for _, m := range l.machines {
		m.installNotes(t)
	}
	l.machines[0].run(t, `useradd -m -p '*' ann && echo 'ann ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ann`)
	l.environment = append(l.environment, "SECRET="+oddText)
	l.run(t, `stead setup init --machines web1 --slots 256 --keys header:Tenant --per-key --create-on-request --env "FIRST=$SECRET" --env SECRET -- \
		sh -c 'WORDS="$0|$1|$2" exec `+notesCommand+`' "$SECRET" '' ';'`)
	l.apply(t, "one machine")
	if got, err := askNotes(1, "odd", "words"); got != fmt.Sprintf("[%s][%[1]s][%[1]s||;]", oddText) {
		t.Errorf("the program has %q, %v", got, err)
	}

	first := startWriters(t, 1)
	l.edit(t, "[machines]\n", "[machines]\nm2 = 'root@10.0.0.2'\nm3 = { ssh = 'root@192.0.2.3:2222', address = '10.0.0.3' }\n")
	l.apply(t, "growing to three")
	staying := startWriters(t, 2, 3)
	first.stop()

	l.edit(t, `m1 = { ssh = "web1", address = "10.0.0.1" }`, `m4 = "root@192.0.2.4"`)
	l.refuses(t, "stead setup apply", "add --yes")
	l.apply(t, "replacing the first machine", "--yes")
	l.machines[0].run(t, `ls -d /var/lib/stead/removed-*/program-m1 && test -z "$(find /etc/stead -name '*key*')" && ! pgrep -u stead`)

	l.run(t, `cp "$(command -v stead)" stead-amd64 && echo next >>stead-amd64`)
	l.edit(t, "# package = ", `package = "stead-{arch}" # `)
	certificate := filepath.Join(l.machines[1].root, "etc/stead/tls/node-m2.pem")
	before := readFile(t, certificate)
	l.refuses(t, "stead setup apply", "NOT NEWER", "add --yes")
	l.apply(t, "upgrading and renewing", "--renew-certificates", "--yes")
	if readFile(t, certificate) == before {
		t.Error("the certificate is the same")
	}
	for i, m := range l.machines[1:] {
		m.run(t, fmt.Sprintf(`for unit in control proxy program@m%d; do tail -c 5 /proc/$(systemctl show --value -p MainPID stead-$unit)/exe | grep next; done`, i+2))
	}
	staying.stop()
	if *mishaps {
		l.survivesMishaps(t)
	}
	first.check(t, 2)
	staying.check(t, 2)
}

// writers append numbers to the notes of tenants. Each tenant has one writer.
type writers struct {
	stop    func()
	written map[string]*int // by tenant; valid after stop
}

func startWriters(t *testing.T, machines ...int) writers {
	return startWriting(t, askNotes, machines...)
}

func startWriting(t *testing.T, ask func(machine int, tenant, query string) (string, error), machines ...int) writers {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := writers{stop: func() { cancel(); running.Wait() }, written: map[string]*int{}}
	t.Cleanup(w.stop)
	for i := range 8 {
		tenant, count := fmt.Sprintf("t%d-%d", time.Now().UnixMilli(), i), new(int)
		w.written[tenant] = count
		running.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				if got, err := ask(machines[i%len(machines)], tenant, strconv.Itoa(*count)); got != "saved" {
					t.Errorf("%s write %d of %s: %s %v", time.Now().Format(time.TimeOnly), *count, tenant, got, err)
					return
				}
				*count++
			}
		})
	}
	return w
}

// check reads all notes through a machine: each write is there once.
func (w writers) check(t *testing.T, machine int) {
	t.Helper()
	total := 0
	for tenant, count := range w.written {
		var want []string
		for i := range *count {
			want = append(want, strconv.Itoa(i))
		}
		if got, err := askNotes(machine, tenant, ""); got != strings.Join(want, "\n") {
			t.Errorf("after %d writes, %s has %q, %v", *count, tenant, got, err)
		}
		total += *count
	}
	t.Logf("%d acknowledged writes were read back", total)
}

// askNotes uses POST and a new connection, so that neither client nor proxy hides a failure by repeating the request.
func askNotes(machine int, tenant, query string) (string, error) {
	request, err := http.NewRequest(http.MethodPost, "http://"+address(machine)+"/cgi-bin/index.cgi?"+query, nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("Tenant", tenant)
	request.Close = true
	return send(request)
}
