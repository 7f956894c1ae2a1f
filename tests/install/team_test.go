//go:build e2e && linux

package install

import (
	"flag"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var distance = flag.Duration("setup-distance", 0, "TestSetup also prints how long stead keys takes with this round trip to the machines")

// allowOnlySSHAndWeb drops the laptop's connections to all other ports below the ephemeral ones, as a firewall would.
func allowOnlySSHAndWeb(t *testing.T) (undo func()) {
	lines := []string{"neighbour add 192.0.2.253 lladdr 02:00:00:00:00:fd dev cluster", "route add default via 192.0.2.253 table 100"}
	for _, ports := range []string{"1-21", "23-79", "81-442", "444-32767"} {
		lines = append(lines, "rule add priority 100 ipproto tcp dport "+ports+" table 100")
	}
	network(t, 0, lines...)
	return func() { network(t, 0, "route flush table 100") }
}

// managesBySSH runs the commands that move most data, or that connect for longest.
func (l *laptop) managesBySSH(t *testing.T) {
	l.refuses(t, "curl -sSk --connect-timeout 1 https://10.0.0.1:7400/livez", "curl: (28)")
	l.run(t, `mkdir -p old/shop && head -c 20000000 /dev/urandom >old/shop/photo
		python3 -c "import sqlite3; sqlite3.connect('old/shop/app.db').executescript('create table t(a); insert into t values(42)')"
		stead import --directories 'old/{key}'
		stead keys sql shop 'select a from t' | grep 42
		curl -sSf -H 'Host: shop.example.com' -D headers -X POST 'http://10.0.0.1/cgi-bin/index.cgi?oops'`)
	l.await(t, `stead archive restore shop --yes --before "$(sed -n 's/^X-Request-Id: \([[:alnum:]]*\).*/\1/ip' headers)"`)
	l.run(t, `[ -z "$(curl -sSf -H 'Host: shop.example.com' http://10.0.0.1/)" ]
		stead backup --out monday
		stead keys delete shop --yes
		stead restore monday --replace --yes
		stead export --directories 'back/{key}' shop
		cmp old/shop/photo back/shop/photo
		[ "$(ss -Htn state established dport = :22 | wc -l)" = 1 ]
		! stead keys | grep trial`)

	l.start(t, "stead console >console.url")
	const askConsole = `url=$(cat console.url) && page=$(curl -sSf -c cookies -w '%{redirect_url}' -o /dev/null "$url") &&
		curl -sSf -b cookies -H 'Sec-Fetch-Site: same-origin' "$(echo "$page" | cut -d / -f 1-4)/v1/nodes" | grep '"m3"'`
	l.await(t, askConsole)
	for _, m := range l.machines {
		m.run(t, "pkill -f 'stead setup [t]unnel' || true")
	}
	l.await(t, askConsole)
}

// servesColleague works in a clone without stead-secrets. The owner's files then become the older ones.
func (l *laptop) servesColleague(t *testing.T) {
	const asBob = "cd clone && export USER=bob\n"
	l.run(t, "mkdir clone && cp stead.toml "+todaysPackage+" clone && echo SECRET=first >stead-secrets/service.env && cp stead-secrets/service.env first.env")
	l.apply(t, "a variable")
	// Slots that move back after the restarts can count as degraded, which would add a step to the plan.
	l.run(t, `timeout 300 sh -c 'until stead slots >slots && ! grep -q "^SLOT " slots; do sleep 1; done'`)
	t.Log(l.run(t, asBob+`stead keys create carol
		stead ring history --limit 1 | grep 'keys create carol.* bob@'
		plan=$(stead setup apply --dry-run)
		echo "$plan" | grep 'nothing to change'
		sed -i 's/^\[proxy\]/&\ndeadline = "20s"/' stead.toml
		stead setup apply --renew-certificates | grep -F '[proxy] deadline: not set becomes 20s'
		test ! -e stead-secrets`))
	l.refuses(t, "stead setup apply", "[proxy] deadline: is removed; UNDOES what bob@", "add --yes")
	l.run(t, "cp clone/stead.toml . && echo SECRET=second >stead-secrets/service.env")
	l.apply(t, "a new secret")
	l.refuses(t, asBob+"mkdir stead-secrets && cp ../first.env stead-secrets/service.env && stead setup apply", "variable SECRET: changes; UNDOES", "add --yes")
	l.run(t, `[ "$(curl -sS -H 'Host: carol.example.com' 'http://10.0.0.1/?words')" = '[][second][]' ]`)
}

// measureDistance sends ssh through a relay that delays each piece.
func (l *laptop) measureDistance(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			if far, err := net.Dial("tcp", address(1)+":22"); err == nil {
				go copyLate(near, far)
				go copyLate(far, near)
			}
		}
	}()
	path := filepath.Join(l.dir, "ssh_config")
	before := readFile(t, path)
	defer writeFile(t, path, before)
	writeFile(t, path, fmt.Sprintf("%sHost 10.0.0.*\n  HostName 127.0.0.1\n  Port %d\n", before, listener.Addr().(*net.TCPAddr).Port))
	l.run(t, "rm -r .cache/stead/ssh-*")
	var times []time.Duration
	for range 12 {
		begun := time.Now()
		if said := l.run(t, "stead keys"); !strings.Contains(said, "acme") {
			t.Fatal(said)
		}
		times = append(times, time.Since(begun).Round(time.Millisecond))
	}
	t.Logf("stead keys at %v: %v at first, then %v (median of 11)", *distance, times[0], slices.Sorted(slices.Values(times[1:]))[5])
}

func copyLate(to io.WriteCloser, from io.Reader) {
	type piece struct {
		data []byte
		due  time.Time
	}
	pieces := make(chan piece, 1000)
	defer close(pieces)
	go func() {
		defer to.Close()
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data) // the other direction notices the end
		}
	}()
	for err := error(nil); err == nil; {
		data, n := make([]byte, 32<<10), 0
		n, err = from.Read(data)
		pieces <- piece{data[:n], time.Now().Add(*distance / 2)}
	}
}
