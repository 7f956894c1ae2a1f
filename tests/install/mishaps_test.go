//go:build e2e && linux

package install

import (
	"flag"
	"fmt"
	"strings"
	"testing"
)

var mishaps = flag.Bool("setup-mishaps", false, "continue the tests of stead setup with mistakes, lost machines, leaked secrets and other modes, for some minutes")

// survivesMishaps begins with a cluster on the machines 2 to 4, and leaves it on the second.
func (l *laptop) survivesMishaps(t *testing.T) {
	load := startWriters(t, 2, 3)
	l.refusesUnfitMachines(t)
	l.stopsAtBadSettings(t)
	load.stop()

	l.machines[3].destroy(t)
	l.refuses(t, "stead setup apply", "cannot reach m4")
	l.machines[3] = l.boot(t, 4)
	l.refuses(t, "stead setup apply --yes", "m4 lacks /opt/notes")
	l.machines[3].installNotes(t)
	l.awaitDead(t, "m4")
	l.apply(t, "a reinstalled machine", "--yes")

	l.run(t, "stead cluster set replicas=3")
	l.await(t, "stead setup probe replicas 3")
	l.machines[3].destroy(t)
	l.awaitDead(t, "m4")
	l.edit(t, "\nm4 = ", "\n# ")
	l.apply(t, "a dead machine", "--yes")

	l.run(t, `rm -r stead-secrets && mkdir new && (cd new && stead setup init --machines web1 --per-key --env SECRET -- true) && mv new/stead-secrets .`)
	l.refuses(t, "stead setup apply", "m2 belongs to another cluster")
	l.run(t, `scp root@10.0.0.2:/etc/stead/private/seal.key stead-secrets && for i in 2 3; do ssh root@10.0.0.$i 'rm /etc/stead/tls/*'; done`)
	l.apply(t, "lost secrets")

	l.edit(t, "\nm3 = ", "\n# ")
	l.apply(t, "shrinking to one", "--yes")
	undo := l.edit(t, "[control]\n", "[control]\ntoken-file = '/etc/stead/nowhere'\n")
	l.refuses(t, "stead setup apply", "stead-control does not start")
	undo()
	l.apply(t, "repairing the only member")
	load.check(t, 2)
	l.setsUpOtherModes(t)
}

func (l *laptop) awaitDead(t *testing.T, name string) {
	t.Helper()
	l.await(t, fmt.Sprintf(`stead nodes | grep '^%s .*down' && stead members | grep -E '^%[1]s .* yes +no +no '`, name))
}

func (l *laptop) refusesUnfitMachines(t *testing.T) {
	undo := l.edit(t, "[machines]\n", "[machines]\nm1 = { ssh = 'web1', address = '10.0.0.9' }\n")
	l.machines[0].run(t, "systemd-run --unit other --service-type forking busybox httpd -p 80")
	l.refuses(t, "stead setup apply", "m2 cannot reach 10.0.0.9:7", "m1 does not have the address 10.0.0.9", "m1 has another program on port 80")
	l.machines[0].run(t, "systemctl stop other && rm /etc/sudoers.d/ann")
	l.refuses(t, "stead setup apply", "sudo without a password")
	undo()
	l.refuses(t, "flock stead-secrets/lock stead setup apply", "another stead setup apply runs")
	l.refuses(t, "flock /proc/"+fmt.Sprint(int(l.machines[2].Machine))+"/root/run/stead-setup.lock stead setup apply --timeout 10s", "another stead setup apply has")
}

func (l *laptop) stopsAtBadSettings(t *testing.T) {
	const processes = "systemctl show -p MainPID stead-control stead-proxy stead-program@m3"
	before := l.machines[2].run(t, processes)
	for _, section := range []string{"[control]\n", "[node]\n", "[proxy]\n"} {
		undo := l.edit(t, section, section+"token-file = '/etc/stead/nowhere'\n")
		for range 2 {
			l.refuses(t, "stead setup apply", "stopped at step 1 (m2: ", "/nowhere")
		}
		undo()
		l.apply(t, "repairing "+strings.TrimSpace(section))
	}
	if after := l.machines[2].run(t, processes); after != before {
		t.Errorf("another machine had %s, and has %s", before, after)
	}
	l.edit(t, "[node]\n", "[node]\nshared = '/opt/notes'\n")
	l.edit(t, "[proxy]\n", "[proxy]\ndeadline = '20s'\n")
	l.edit(t, `"header:Tenant"`, `"header:Tenant", "cookie:tenant"`)
	l.apply(t, "good settings")
}

// setsUpOtherModes uses the machines that have left.
func (l *laptop) setsUpOtherModes(t *testing.T) {
	l.run(t, `mkdir once && cd once && stead setup init --machines root@10.0.0.3 --slots 256 --keys header:Tenant --sqlite '{key}.db' -- `+notesCommand+`
		stead setup files out && tar -C out/m1 -c etc | ssh root@10.0.0.3 \
			'tar -C / -x && chgrp -R stead /etc/stead && systemctl daemon-reload && systemctl enable --now --no-block stead-control stead-program@m1 stead-proxy'`)
	l.await(t, "curl -sSf -H 'Tenant: a' 'http://10.0.0.3/?hello' | grep saved")
	l.refuses(t, "cd once && stead setup apply", "NOT NEWER") // the machine has kept the build of its former cluster
	t.Log(l.run(t, "cd once && stead setup apply --yes"))

	l.machines[3] = l.boot(t, 4)
	l.machines[3].installNotes(t)
	l.run(t, `mkdir plain && cd plain && stead setup init --machines root@192.0.2.4,root@10.0.0.1 --no-key any -- `+notesCommand+`
		stead setup apply && sed -i /^m2/d stead.toml && stead setup apply --yes && curl -sSf 'http://10.0.0.4/?hello' | grep saved`)

	bucket := startBucket(t)
	l.run(t, "mkdir kv && cd kv && stead setup init --machines root@10.0.0.1 --slots 256 "+bucket+" && sed -i.good s/secret/wrong/ stead-secrets/archive.credentials")
	l.refuses(t, "cd kv && stead setup apply", "(m1: try the bucket)")
	l.run(t, `cd kv && mv stead-secrets/archive.credentials.good stead-secrets/archive.credentials && stead setup apply
		curl -sSf -X PUT -d hello http://10.0.0.1/kv/greeting && stead archive drill --all`)
	l.machines[0].destroy(t)
	l.machines[0] = l.boot(t, 1)
	l.refuses(t, "cd kv && stead setup apply", "--new-cluster")
	t.Log(l.run(t, `cd kv && stead setup apply --new-cluster
		stead archive rebuild --yes `+strings.TrimPrefix(bucket, "--archive ")+`
		stead setup apply
		curl -sSf http://10.0.0.1/kv/greeting | grep hello`))
}
