//go:build e2e && linux

package install

import (
	"fmt"
	"testing"
)

// replacesLeakedSecrets follows "After a secret has leaked" in docs/operating/security.md, except for the bucket's credentials.
func (l *laptop) replacesLeakedSecrets(t *testing.T) {
	const (
		onEachMachine = "for i in 1 2 3; do ssh root@10.0.0.$i "
		restart       = onEachMachine + `"systemctl restart 'stead-*'"; stead nodes wait; done`
		asOperator    = "curl -sSfk --cert %[1]s/operator-admin.pem --key %[1]s/operator-admin-key.pem https://10.0.0.1:7400/v1/cluster"
		serial        = "curl -sS --cacert root.pem --resolve shop.acme.com:443:10.0.0.3 -w '%{certs}' -o /dev/null https://shop.acme.com/ | grep -m 1 Serial"
	)
	l.run(t, "cp -r stead-secrets leaked && "+serial+" >old-serial && mkdir new && cd new && stead setup init --machines 127.0.0.1")
	l.run(t, "cp new/stead-secrets/ca*.pem new/stead-secrets/operator-admin* stead-secrets; "+onEachMachine+"'rm /etc/stead/tls/*'; done")
	l.run(t, "stead setup apply")
	l.run(t, restart)
	l.run(t, fmt.Sprintf(asOperator, "stead-secrets"))
	l.refuses(t, fmt.Sprintf(asOperator, "leaked"), "curl: ")

	l.run(t, "cp new/stead-secrets/seal.key stead-secrets; "+onEachMachine+"'rm /etc/stead/private/seal.key'; done")
	l.run(t, "stead setup apply")
	l.run(t, restart)
	l.await(t, serial+" >new-serial && ! cmp old-serial new-serial")

	l.run(t, `id=$(stead archive keygen stead-secrets/archive.key --add 2>&1 | sed -n 's/.*stead archive rotate //p')
		stead setup apply
		stead archive rotate $id`)
	l.await(t, "stead doctor")
}
