package cluster

import (
	"log/slog"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
	"github.com/stead-io/stead/internal/testkit/authority"
)

// certificateDays is how long the certificates of a test are valid. The doctor warns of 30.
const certificateDays = 60

// Files is the certificate for a role and name in a cluster with TLS. It is issued by the first call. The name of a node can be SERVICE/ID.
func (c *Cluster) Files(role transport.Role, name string) transport.Files {
	c.t.Helper()
	who := transport.Identity{Role: role, Name: name}
	if files, issued := c.issued[who]; issued {
		return files
	}
	files := c.Reissue(role, name, filepath.Join(c.dir, "certificates"))
	c.issued[who] = files
	return files
}

// Reissue issues another certificate for a role and name, in a directory.
func (c *Cluster) Reissue(role transport.Role, name, dir string) transport.Files {
	c.t.Helper()
	who := transport.NewIdentity(role, name)
	request := pki.Request{Role: role, Name: who.Name, Service: who.Service, Days: certificateDays, Hosts: []string{"127.0.0.1"}}
	issued, err := pki.Issue(c.PKI(), dir, request, time.Now())
	if err != nil {
		c.t.Fatal(err)
	}
	return transport.Files(issued)
}

// PKI is the directory of the cluster's CA.
func (c *Cluster) PKI() string { return filepath.Join(c.dir, "pki") }

// Security is the TLS configuration for a role and name: the zero value in a cluster without TLS.
func (c *Cluster) Security(role transport.Role, name string) transport.Security {
	c.t.Helper()
	if !c.options.TLS {
		return transport.Security{}
	}
	loaded, err := transport.LoadTLS(c.Files(role, name), slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatal(err)
	}
	return transport.Security{TLS: loaded}
}

func (c *Cluster) initPKI() {
	if !c.options.TLS {
		return
	}
	if err := pki.Init(c.PKI(), "test", certificateDays, time.Now()); err != nil {
		c.t.Fatal(err)
	}
}

// TLSArgs are the flags that give a process its certificate.
func (c *Cluster) TLSArgs(role transport.Role, name string) []string {
	if !c.options.TLS {
		return nil
	}
	_, isKnown := c.issued[transport.Identity{Role: role, Name: name}]
	files := c.Files(role, name)
	if life := c.options.CertificateLife; life > 0 && !isKnown {
		authority.Redate(c.t, c.PKI(), files, time.Now(), life)
		if role == transport.RoleMember {
			c.Files(pki.RoleIntermediate, name)
		}
	}
	return []string{"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA}
}

// Environment has the variables with which commands reach the cluster as an operator.
func (c *Cluster) Environment() []string {
	variables := []string{"STEAD_CONTROL=" + c.APIs[0] + "," + c.APIs[len(c.APIs)-1]}
	if c.service != "" {
		variables = append(variables, "STEAD_SERVICE="+c.service)
	}
	if c.options.TLS {
		files := c.Files(transport.RoleOperator, operatorName)
		variables = append(variables, "STEAD_TLS_CERT="+files.Cert, "STEAD_TLS_KEY="+files.Key, "STEAD_TLS_CA="+files.CA)
	}
	if c.options.Token != "" {
		variables = append(variables, "STEAD_TOKEN="+c.options.Token)
	}
	return variables
}

// Scheme is the scheme of all URLs, except those of proxies for clients.
func (c *Cluster) Scheme() string {
	if c.options.TLS {
		return "https"
	}
	return "http"
}
