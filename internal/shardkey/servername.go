package shardkey

import "github.com/stead-io/stead/api"

// FromServerName returns the key of a TLS connection: that of a request with the server name as its host, if only the rules on hosts
// counted. hostKey is Request.HostKey. The errors are ErrNoKey, and problems with the code bad_key.
func FromServerName(rules []api.KeyRule, name, hostKey []byte) ([]byte, error) {
	var onHosts []api.KeyRule
	for _, rule := range rules {
		if rule.Source == api.KeyFromHost {
			onHosts = append(onHosts, rule)
		}
	}
	key, _, err := Extract(onHosts, &Request{Headers: HeaderList{{"Host", string(name)}}, HostKey: hostKey})
	return key, err
}
