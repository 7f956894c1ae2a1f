//go:build e2e && linux

package install

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/internal/testkit/s3"
	"github.com/stead-io/stead/tests/cluster"
)

const (
	laptopAddress = "10.0.0.254"
	notesCommand  = "busybox httpd -f -p 127.0.0.1:{port} -h /opt/notes"
)

// TestSetup follows docs/operating/install.md, from three empty machines to a response by HTTPS, on a laptop that reaches only ssh and the web.
func TestSetup(t *testing.T) {
	debian := debianRoot(t)
	prepare := func(packages string) {
		pack(t, cluster.Binary(t), "../../docs/systemd", "0.1.0", filepath.Join(packages, todaysPackage))
		const pebble = "github.com/letsencrypt/pebble/v2/cmd/pebble"
		output(t, exec.Command("go", "build", "-o", packages, pebble, pebble+"-challtestsrv"))
	}
	if !isolateWith(t, prepare) {
		return
	}
	l := startMachines(t, debian)
	openRoute := allowOnlySSHAndWeb(t)
	l.machines[0].run(t, "systemd-run --unit other --service-type forking busybox httpd -p 127.0.0.1:8081")
	l.fetch(t, todaysPackage)
	for _, m := range l.machines {
		m.installNotes(t)
		m.run(t, "echo 10.0.0.2 shop.acme.com acme.example.com >>/etc/hosts")
	}
	script := strings.NewReplacer("--archive s3://bucket/prod", startBucket(t)+" "+l.startCA(t)+" --allow-deploy --allow-exec --package "+todaysPackage,
		"pocketbase serve --http 127.0.0.1:{port} --dir {data}", notesCommand).Replace(section(t, "operating/install.md", "Installation")[0])
	begun := time.Now()
	first, rest, _ := strings.Cut(script, "stead setup apply\n")
	l.run(t, first)
	l.apply(t, "three machines")
	said := l.run(t, rest)
	l.await(t, `[ "$(curl -sSf --cacert root.pem --resolve shop.acme.com:443:10.0.0.3 'https://shop.acme.com/?hello')" = saved ]`)
	l.await(t, `[ "$(curl -sSf --cacert root.pem --resolve acme.example.com:443:10.0.0.1 https://acme.example.com/)" = hello ]`)
	t.Logf("%s\nHTTPS after %.0f s and %d commands", said, time.Since(begun).Seconds(), strings.Count("\n"+script, "\nstead "))

	l.await(t, "stead doctor")
	l.run(t, `stead archive status | grep -E '^state +on'
		[ "$(curl -s -o /dev/null -w '%{http_code}' --cacert root.pem --resolve acme.example.com:443:10.0.0.1 https://acme.example.com/.stead/alarms)" = 403 ]`)
	l.machines[0].run(t, `test -s /etc/stead/private/seal.key && test ! -e /var/lib/stead-setup &&
		test ! -e /proc/$(systemctl show --value -p MainPID stead-program@m1)/root/etc/stead/private/seal.key`)
	t.Run("private keys", l.machines[0].hidesKeysFromServices)
	t.Run("private keys of an earlier setup", func(t *testing.T) {
		l.machines[0].run(t, `rm /etc/systemd/system/stead-*.service.d/20-keys.conf
			chgrp stead /etc/stead/tls/* && systemctl daemon-reload && systemctl restart stead-control stead-proxy && groupdel stead-keys`)
		l.await(t, "stead doctor")
		l.machines[0].run(t, "rm /etc/stead/tls/proxy-m1-key.pem")
		l.apply(t, "giving the keys their group", "--renew-certificates")
		l.machines[0].hidesKeysFromServices(t)
	})
	t.Run("no namespaces", func(t *testing.T) {
		l.machines[1].run(t, "ln -s /bin/false /usr/local/bin/bwrap") // as if it were refused
		defer l.machines[1].run(t, "rm /usr/local/bin/bwrap")
		l.refuses(t, "stead setup apply --dry-run", "m2 lacks Linux 5.14 or user namespaces")
	})
	t.Run("deploy", l.deploys)
	t.Run("by ssh", l.managesBySSH)
	t.Run("a shell", l.opensShell)
	t.Run("own pages", l.servesOwnPages)
	t.Run("a colleague", l.servesColleague)
	l.machines[2].run(t, `stead keys create dave
		stead ring history --limit 1 | grep root@m3
		if setpriv --reuid stead ls /etc/stead/root; then exit 1; fi
		systemctl start stead-snapshot && stead snapshot inspect "$(ls /var/lib/stead/snapshots/* | tail -n 1)"`)
	if *distance > 0 {
		t.Run("at a distance", l.measureDistance)
	}
	openRoute()
	l.run(t, `rm -r .cache/stead/ssh-* && PATH= "$(command -v stead)" keys show dave`)
	t.Run("a token", l.servesToken)
	t.Run("beside stead dev", l.keepsClustersApart)
	if *mishaps {
		t.Run("after a leak", l.replacesLeakedSecrets)
	}
}

// hidesKeysFromServices reads as a program without a sandbox would: with the node's user, group and mounts.
func (m machine) hidesKeysFromServices(t *testing.T) {
	m.run(t, `pid() { systemctl show --value -p MainPID "$1"; }
		reads() { nsenter --target "$(pid stead-program@m1)" --mount setpriv --reuid stead --regid stead --init-groups sh -c ': <"$0"' "$1"; }
		reads /etc/stead/tls/node-m1-key.pem
		for root in '' /proc/$(pid stead-control)/root /proc/$(pid stead-proxy)/root; do
			for file in /etc/stead/tls/member-m1-key.pem /etc/stead/tls/intermediate-m1-key.pem /etc/stead/tls/proxy-m1-key.pem /etc/stead/private/seal.key /var/lib/stead/control/raft.db; do
				test -s $root$file
				if reads $root$file; then exit 1; fi
			done
		done
		for unit in stead-control stead-proxy; do
			if setpriv --reuid stead --regid stead --init-groups cat /proc/$(pid $unit)/environ; then exit 1; fi
		done`)
}

// deploys runs a release's own file within the unit and its sandbox.
func (l *laptop) deploys(t *testing.T) {
	writeFile(t, filepath.Join(l.dir, "notes.cgi"), readFile(t, "testdata/notes.cgi"))
	l.run(t, `install -D notes.cgi dist/cgi-bin/index.cgi && stead deploy notes --dir dist -- busybox httpd -f -p 127.0.0.1:{port} -h {release}
		stead keys create bob --program notes --env FIRST=pro
		[ "$(curl -sS -H 'Host: bob.example.com' 'http://10.0.0.1/?words')" = '[pro][][]' ]`)
}

func (l *laptop) keepsClustersApart(t *testing.T) {
	for ports, want := range map[string]string{"default": "stead dev at 127.0.0.1:7400", "free": "stead dev in process"} {
		t.Run(ports, func(t *testing.T) {
			l.start(t, "stead dev --members 1 --nodes 1 --replicas 1 --proxies 1 --slots 256 --ports "+ports)
			l.await(t, "stead keys 2>&1 | grep 'using the cluster of .*, not "+want+"'")
			l.refuses(t, "stead keys create "+ports, want, "stead.toml at 10.0.0.1:7400")
			l.run(t, "STEAD_CLUSTER=. stead keys create "+ports)
		})
	}
}

func (m machine) installNotes(t *testing.T) {
	t.Helper()
	writeFile(t, filepath.Join(m.root, "root/notes.cgi"), readFile(t, "testdata/notes.cgi"))
	m.run(t, "install -D notes.cgi /opt/notes/cgi-bin/index.cgi")
}

// startBucket starts an S3 server that the machines reach, and returns the flags for it.
func startBucket(t *testing.T) (flags string) {
	t.Helper()
	bucket := s3.Start(t)
	listener, err := net.Listen("tcp", laptopAddress+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: bucket.Proxy}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return fmt.Sprintf("--archive %s --endpoint http://%s --archive-credentials-file %s", bucket.URL("prod"), listener.Addr(), bucket.CredentialsFile)
}

// startCA starts Pebble, for which all hosts are at the second machine. It writes root.pem, and returns the flags for the CA.
func (l *laptop) startCA(t *testing.T) (flags string) {
	t.Helper()
	l.run(t, "stead pki init --dir ca && stead pki issue proxy ca --dir ca --host "+laptopAddress)
	writeFile(t, filepath.Join(l.dir, "pebble.json"), `{"pebble": {"listenAddress": "10.0.0.254:14000", "managementListenAddress": "10.0.0.254:15000",
		"certificate": "ca/proxy-ca.pem", "privateKey": "ca/proxy-ca-key.pem", "httpPort": 80, "tlsPort": 443, "keyAlgorithm": "ecdsa"}}`)
	pebble := filepath.Join(os.Getenv(packagesVariable), "pebble")
	l.start(t, pebble+"-challtestsrv -defaultIPv4 10.0.0.2 -defaultIPv6 '' -http01 '' -https01 '' -tlsalpn01 '' -doh ''")
	l.start(t, "env PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 "+pebble+" -config pebble.json -dnsserver 127.0.0.1:8053")
	l.await(t, "curl -sSf --cacert ca/ca.pem -o root.pem https://10.0.0.254:15000/roots/0")
	return "--acme-url https://10.0.0.254:14000/dir --acme-ca ca/ca.pem"
}
