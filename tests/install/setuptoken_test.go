//go:build e2e && linux

package install

import "testing"

// servesToken uses a token without a certificate: at a member, and by HTTPS at the host that stead.toml names.
func (l *laptop) servesToken(t *testing.T) {
	const ask = `ask() { curl -sS -H "Authorization: Bearer $(cat token)" "$@"; }
		public() { ask --cacert root.pem --resolve api.hosting.net:443:10.0.0.3 "https://api.hosting.net$@"; }
		`
	l.run(t, `stead tokens create sign-up --role tenants >token
		sed -i '/^\[proxy\]/a api-host = "api.hosting.net"' stead.toml`)
	for _, m := range l.machines {
		m.run(t, "echo 10.0.0.2 api.hosting.net >>/etc/hosts")
	}
	l.apply(t, "a host for the control API")
	l.await(t, ask+"public /v1/whoami | grep sign-up")
	l.run(t, ask+`public /v1/keys/create -d '{"key":"erin"}' | grep erin.example.com
		ask --cacert stead-secrets/ca.pem 'https://10.0.0.2:7400/v1/keys/show?key=erin' | grep '"has_state":true'
		ask --cacert stead-secrets/ca.pem 'https://10.0.0.2:7400/v1/keys/logs?key=erin' | grep forbidden
		stead tokens revoke sign-up
		public /v1/keys | grep unauthenticated`)
}
