//go:build e2e && linux

package install

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

const runningUnits = `systemctl show --property Id,InvocationID stead-control stead-proxy stead-program@m1`

// TestSeveralServices adds the services of docs/operating/install.md to a cluster, and takes machines and a service away again.
func TestSeveralServices(t *testing.T) {
	debian := debianRoot(t)
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skipf("nftables is not installed: %v", err)
	}
	cluster.Binary(t)
	if !isolateWith(t, func(string) {}) {
		return
	}
	l := startMachines(t, debian)
	for _, m := range l.machines {
		m.installNotes(t)
		// The machines cannot download nftables, so they get this computer's.
		l.run(t, `nft=$(command -v nft); for file in $nft $(ldd $nft | grep -o '/[^ ]*'); do [ -e `+m.root+`$file ] || install -D $file `+m.root+`$file; done`)
		m.run(t, `mkdir -p /srv/www/assets /srv/pages && echo logo >/srv/www/assets/logo && echo page >/srv/pages/index.html
			systemd-run --unit cache --uid nobody busybox httpd -f -p 6081 -h /srv/pages`)
	}
	l.run(t, "stead setup init --machines root@10.0.0.1,root@10.0.0.2,root@10.0.0.3 --slots 256 --keys query:user "+
		"-- busybox httpd -f -p 127.0.0.1:{port} -h /srv/pages")
	l.apply(t, "one service")
	before := l.machines[0].run(t, runningUnits)

	tables := strings.Replace(section(t, "operating/install.md", "Several services")[0],
		`"pocketbase", "serve", "--http", "127.0.0.1:{port}", "--dir", "{data}"]`,
		`"busybox", "httpd", "-f", "-p", "127.0.0.1:{port}", "-h", "/opt/notes"]`+"\nslots = 256", 1) + "\nport = 7510\n"
	writeFile(t, filepath.Join(l.dir, "stead.toml"), readFile(t, filepath.Join(l.dir, "stead.toml"))+tables)
	l.run(t, "echo SECRET=horse >stead-secrets/notes.service.env")
	l.apply(t, "three more")
	if after := l.machines[0].run(t, runningUnits); after != before {
		t.Errorf("processes were restarted: first\n%s\nand then\n%s", before, after)
	}
	l.run(t, `stead keys create ann --service notes && [ "$(curl -sS -H 'Host: ann.notes.example.com' 'http://10.0.0.1/?hello')" = saved ]`)
	l.servesAll(t)
	t.Run("files and keys", l.machines[0].keepsServicesApart)

	l.edit(t, `m3 = "root@10.0.0.3"`, "")
	l.apply(t, "without m3", "--yes")
	l.servesAll(t)
	l.machines[2].run(t, "ls -d /var/lib/stead/removed-*/program-notes-m3 && test ! -e /etc/stead/services && ! nft list table inet stead")
	t.Run("a table is gone", func(t *testing.T) { l.endsService(t, tables[strings.Index(tables, "[services.assets]"):]) })
	t.Run("only added services", l.endsFirstNodes)
	t.Run("a lost majority", l.recoversServices)
	t.Run("by hand", l.runsServiceByHand)
}

func (l *laptop) servesAll(t *testing.T) {
	t.Helper()
	l.run(t, `get() { curl -sS -H "Host: $1" "http://10.0.0.2$2"; }
		[ "$(get ann.notes.example.com /)" = hello ]
		[ "$(get ann.notes.example.com '/?words')" = '[][horse][]' ]
		[ "$(get example.com /)" = page ]
		[ "$(get example.com /assets/logo)" = logo ]
		[ "$(get other.example.com '/?user=ann')" = page ]`)
}

// keepsServicesApart reads and connects as each service's user, who must reach only what is that service's own.
func (m machine) keepsServicesApart(t *testing.T) {
	m.run(t, `as() { user=$1 && shift && setpriv --reuid "$user" --regid "$user" --init-groups "$@"; }
		only() {
			owner=$1 && shift
			for other in stead stead_notes stead_assets; do
				if as $other "$@" >/dev/null; then [ $other = $owner ]; else [ $other != $owner ]; fi
			done
		}
		pid() { systemctl show --value -p MainPID "stead-program@$1"; }
		only stead cat /etc/stead/tls/node-m1-key.pem
		only stead cat /etc/stead/service.env
		only stead ls /var/lib/stead/program-m1 /var/lib/stead/service-m1
		only stead cat /proc/$(pid m1)/environ
		only stead busybox wget -O - http://127.0.0.1:7502/
		for name in notes assets; do
			only stead_$name cat /etc/stead/services/$name/node-key.pem
			only stead_$name cat /etc/stead/services/$name/service.env
			only stead_$name ls /var/lib/stead/program-$name-m1
			only stead_$name cat /proc/$(pid $name-m1)/environ
			for file in private/seal.key tls/member-m1-key.pem tls/intermediate-m1-key.pem tls/proxy-m1-key.pem root/applied.json; do
				test -s /etc/stead/$file
				if as stead_$name cat /etc/stead/$file; then exit 1; fi
			done
		done
		only stead_assets ls /var/lib/stead/service-assets-m1
		only stead_assets busybox wget -O - http://127.0.0.1:7512/assets/logo`)
}

func (l *laptop) endsService(t *testing.T, table string) {
	l.edit(t, table, "")
	l.refuses(t, "stead setup apply --yes", "no longer has [services.assets]", "stead services remove assets")
	l.servesAll(t)
	l.run(t, `for i in 1 2; do ssh root@10.0.0.$i "systemctl stop 'stead-*@assets-m$i.service'" && stead nodes remove m$i --force --service assets; done
		stead services remove assets`)
	l.apply(t, "without assets", "--yes")
	l.machines[0].run(t, "ls -d /var/lib/stead/removed-*/service-assets-m1 && test ! -e /etc/stead/services/assets && ! nft list ruleset | grep 7512")
}

func (l *laptop) endsFirstNodes(t *testing.T) {
	_, node, _ := strings.Cut(readFile(t, filepath.Join(l.dir, "stead.toml")), "\n[node]\n")
	node, _, _ = strings.Cut(node, "\n\n")
	l.edit(t, "\n[node]\n"+node, "")
	l.refuses(t, "stead setup apply --yes", "to keep these nodes, write [node]")
	l.run(t, "for i in 1 2; do ssh root@10.0.0.$i systemctl stop stead-program@m$i && stead nodes remove m$i --force; done")
	l.apply(t, "without the first service's nodes", "--yes")
	l.machines[0].run(t, "ls -d /var/lib/stead/removed-*/program-m1 && test ! -e /etc/stead/program.env")
	l.run(t, `[ "$(curl -sS -H 'Host: ann.notes.example.com' http://10.0.0.1/)" = hello ]`)
}

func (l *laptop) recoversServices(t *testing.T) {
	l.machines[1].destroy(t)
	l.edit(t, `m2 = "root@10.0.0.2"`, "")
	l.edit(t, `, "10.0.0.2:6081"`, "")
	l.apply(t, "without m2, which is lost", "--recover", "--yes")
	l.run(t, `[ "$(curl -sS -H 'Host: ann.notes.example.com' http://10.0.0.1/)" = hello ] && [ "$(curl -sS -H 'Host: example.com' http://10.0.0.1/)" = page ]`)
}

// runsServiceByHand follows docs/systemd/service.conf.
func (l *laptop) runsServiceByHand(t *testing.T) {
	m, dropIn := l.machines[0], strings.ReplaceAll(readFile(t, "../../docs/systemd/service.conf"), "notes", "kv")
	writeFile(t, filepath.Join(m.root, "root/service.conf"), dropIn)
	l.run(t, `stead services add kv --route /kv --slots 256
		stead pki issue node kv-1 --service kv --dir stead-secrets --out kv && scp -r kv root@10.0.0.1:`)
	m.run(t, `sed -n 's/^#   //p' service.conf | sh -e
		printf 'STEAD_LISTEN=10.0.0.1:7520\nSTEAD_CONTROL=10.0.0.1:7400\n' >kv/node.env
		install -m 640 -g stead_kv kv/* /etc/stead/services/kv/
		install -D -m 644 service.conf -t /etc/systemd/system/stead-node@kv-1.service.d/
		systemctl daemon-reload && systemctl start stead-node@kv-1`)
	l.await(t, `curl -sSf -X PUT -d one http://10.0.0.1/kv/a && [ "$(curl -sS http://10.0.0.1/kv/a)" = one ]`)
	m.run(t, `[ "$(stat --format '%U %a' /var/lib/stead/node-kv-1)" = 'stead_kv 700' ]`)
}
