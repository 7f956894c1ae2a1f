//go:build e2e && linux

package install

import "testing"

// replacesLeakedSecrets follows "After a secret has leaked" in docs/operating/security.md, except for the bucket's credentials.
func (l *laptop) replacesLeakedSecrets(t *testing.T) {
	const (
		onEachMachine = "for i in 1 2 3; do ssh root@10.0.0.$i "
		restart       = onEachMachine + `"systemctl restart 'stead-*'"; stead nodes wait; done`
		serial        = "curl -sS --cacert root.pem --resolve shop.acme.com:443:10.0.0.3 -w '%{certs}' -o /dev/null https://shop.acme.com/ | grep -m 1 Serial"
	)
	l.run(t, "cp -r stead-secrets leaked && "+serial+" >old-serial && mkdir new && cd new && stead setup init --machines 127.0.0.1")
	l.run(t, "cp new/stead-secrets/ca*.pem new/stead-secrets/operator-admin* stead-secrets; "+onEachMachine+"'rm /etc/stead/tls/*'; done")
	l.run(t, "stead setup apply")
	l.run(t, restart)
	l.refuses(t, "stead nodes --tls-ca stead-secrets/ca.pem --tls-cert leaked/operator-admin.pem --tls-key leaked/operator-admin-key.pem", "certificate")

	l.run(t, "cp new/stead-secrets/seal.key stead-secrets; "+onEachMachine+"'rm /etc/stead/private/seal.key'; done")
	l.run(t, "stead setup apply")
	l.run(t, restart)
	l.await(t, serial+" >new-serial && ! cmp old-serial new-serial")

	l.run(t, `id=$(stead archive keygen stead-secrets/archive.key --add 2>&1 | grep -Eo -m 1 '\b[0-9a-f]{16}\b')
		stead setup apply
		stead archive rotate $id`)
	l.await(t, "stead doctor")
}
