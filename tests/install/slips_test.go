//go:build e2e && linux

package install

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/hosts"
)

// slip is a mistake in a file of the laptop.
type slip struct {
	name       string
	file, edit string // edit is a script for sed
	named      string // in the output of apply
}

// slipsByDefault is how many of the slips run without -setup-mishaps.
const slipsByDefault = 3

var slips = []slip{
	{"flag of the program", "stead.toml", `s/"-f"/"-f", "-Z"/`, "invalid option"},
	{"command that keys need", "stead.toml", `/^command = /d`, "runs it; first give such keys a program"},
	{"variable of a release", "stead-secrets/service.env", `s/httpd/htpd/`, "release 1 of notes"},
	{"directory of the program", "stead.toml", `s|/opt/notes|/opt/ntoes|`, "can't change directory to '/opt/ntoes'"},
	{"name of the program", "stead.toml", `s/"busybox"/"busybux"/`, "m1 lacks busybux"},
	{"port of the program", "stead.toml", `s/:{port}/:8000/`, "[node] command (stead.toml:"},
	{"health check", "stead.toml", `s|^\[node\]|&\nhealth = "/helth"|`, "GET /helth"},
	{"name of a setting", "stead.toml", `s/^idle/idel/`, "has no flag --idel"},
	{"file of the members", "stead.toml", `s|^\[control\]|&\ntoken-file = "/etc/stead/nowhere"|`, "/etc/stead/nowhere"},
	{"directory of the proxies", "stead.toml", `s|"builtin"|"/opt/nopages"|`, "/opt/nopages"},
	{"port of the proxies", "stead.toml", `s/^\[proxy\]/&\nlisten = ":22"/`, "has another program on port 22"},
	{"bucket", "stead.toml", `s|/prod"|/pord"|`, "but stead.toml does not say so"},
	{"password of the bucket", "stead-secrets/archive.credentials", `s/secret/wrong/`, "try the bucket"},
}

// TestSetupSlips applies one mistake after another under load. Each apply fails and names the mistake, and no request fails.
func TestSetupSlips(t *testing.T) {
	debian := debianRoot(t)
	cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return
	}
	l := startMachines(t, debian)
	for _, m := range l.machines {
		m.installNotes(t)
	}
	l.run(t, `stead setup init --machines root@10.0.0.1,root@10.0.0.2,root@10.0.0.3 --slots 256 --keys header:Tenant `+startBucket(t)+` \
		--per-key --create-on-request --allow-deploy --start-timeout 10s -- `+notesCommand+`
		printf 'SERVER=httpd\nSECRET=first\n' >stead-secrets/service.env`)
	l.apply(t, "three machines")
	l.run(t, "stead keys create $(seq -f old%g 30)") // so that each node has a key with the command

	older := startWriters(t, 1, 2, 3)
	writeFile(t, filepath.Join(l.dir, "notes.cgi"), readFile(t, "testdata/notes.cgi"))
	l.run(t, `install -D notes.cgi dist/cgi-bin/index.cgi
		stead deploy notes --dir dist -- sh -c 'exec busybox $SERVER -f -p 127.0.0.1:{port} -h {release}'
		stead programs default notes`)
	newer := startWriters(t, 1, 2, 3)

	const processes = "systemctl show -p MainPID stead-control stead-proxy stead-program@m2"
	before := l.machines[1].run(t, processes)
	chosen := slips[:slipsByDefault]
	if *mishaps {
		chosen = slips
	}
	for _, s := range chosen {
		t.Run(s.name, func(t *testing.T) {
			l.run(t, fmt.Sprintf("sed -i.good '%s' %s", s.edit, s.file))
			defer l.run(t, fmt.Sprintf("cp %s.good %[1]s && rm %[1]s.good", s.file))
			l.refuses(t, `stead setup apply --yes || { echo "exit code $?" && false; }`, s.named, "exit code 1")
		})
		l.isApplied(t)
	}
	l.apply(t, "the former settings")
	t.Run("questions", l.asksBeforeTakingAway)
	if after := l.machines[1].run(t, processes); after != before {
		t.Errorf("another machine had %s, and has %s", before, after)
	}
	t.Run("advice", l.followsAdvice)
	for _, load := range []writers{older, newer} {
		load.stop()
		load.check(t, 1)
	}
}

func (l *laptop) asksBeforeTakingAway(t *testing.T) {
	l.run(t, `mkdir -p clone/stead-secrets && cp stead.toml clone && echo THIRD=3 >clone/stead-secrets/service.env
		cp "$(command -v stead)" other && echo >>other`)
	l.refuses(t, "cd clone && USER=bob stead setup apply", "variable SECRET: is removed; UNDOES", "add --yes")
	l.refuses(t, "./other setup apply", "NOT NEWER", "add --yes")
}

// followsAdvice also shows that a program which needs a tenant's variable does not hold up a sound change.
func (l *laptop) followsAdvice(t *testing.T) {
	l.run(t, `stead deploy picky -- sh -c 'test -n "$PLAN" && exec `+notesCommand+`'`)
	l.refuses(t, "stead keys exec old1 -- true", "set allow-exec = true below [node] in stead.toml")
	l.edit(t, "[node]\n", "[node]\nallow-exec = true\n")
	l.apply(t, "allowing commands")
	l.run(t, "stead keys exec old1 -- true")
}

// TestSetupWithoutCommand sets up a cluster that only runs releases.
func TestSetupWithoutCommand(t *testing.T) {
	debian := debianRoot(t)
	cluster.Binary(t)
	if !hosts.IsolateParallelTest(t) {
		return
	}
	l := startMachines(t, debian)
	l.run(t, "stead setup init --machines root@10.0.0.1 --slots 256 --keys 'host:{key}.example.com' --per-key --allow-deploy")
	l.apply(t, "one machine")
	l.refuses(t, "stead keys create ann", "stead programs default NAME")
	l.deploys(t)
	l.edit(t, "[machines]\n", "[machines]\nm2 = 'root@10.0.0.2'\n")
	l.apply(t, "a second machine, which tries the release first")
	l.run(t, `[ "$(curl -sS -H 'Host: bob.example.com' 'http://10.0.0.2/?words')" = '[pro][][]' ]`)
}
