// Package pki creates a CA for a cluster, and certificates for its members, proxies, nodes, operators and readers. Package
// transport verifies them; it accepts certificates with the same subject from any CA.
//
// Existing files are never overwritten, except as [AllowIntermediates] says, and only the owner can read keys.
package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/secrets"
)

// Names of the CA's files, and the end of the name of each key.
const (
	CAName    = "ca.pem"
	CAKeyName = "ca" + KeySuffix
	KeySuffix = "-key.pem"
)

// Validity periods, and a limit for them.
const (
	DaysCADefault   = 3650
	DaysLeafDefault = 365
	DaysMax         = 36500

	day        = 24 * time.Hour
	skew       = 5 * time.Minute // certificates are valid this long before now, because clocks differ; package secrets knows a CA by it
	serialBits = 127
)

// namePattern matches the names of operators and readers: like ids, but "@" is allowed.
var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// Init creates a CA in a directory: its certificate, ca.pem, and its key, ca-key.pem.
func Init(dir, name string, days int, now time.Time) error {
	if name == "" || len(name) > 64 {
		return errors.New("the CA needs a name of at most 64 characters")
	}
	if err := checkDays(days); err != nil {
		return err
	}
	key, err := newKey()
	if err != nil {
		return fmt.Errorf("cannot make a key: %w", err)
	}
	template, err := newTemplate(pkix.Name{CommonName: name}, now, days)
	if err != nil {
		return err
	}
	template.IsCA, template.BasicConstraintsValid, template.MaxPathLen = true, true, 1
	template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return fmt.Errorf("cannot make the CA: %w", err)
	}
	private, err := encodeKey(key)
	if err != nil {
		return err
	}
	return write(dir, CAName, encode(blockCertificate, certificate), CAKeyName, private)
}

// Request describes a certificate.
type Request struct {
	Role    transport.Role
	Name    string   // of the member, proxy, node, person or program; [transport.AnyName] for all proxies
	Service string   // for which a node's certificate holds; empty: the cluster's first service
	Hosts   []string // host names and IP addresses, for clients that verify them, such as curl; Stead does not
	Days    int      // validity
}

// Identity returns the identity that the certificate proves.
func (r Request) Identity() transport.Identity {
	return transport.Identity{Role: r.Role, Name: r.Name, Service: r.Service}
}

// FileName returns the name of the certificate's file without .pem. That of the key has "-key" added. A node's service follows after "@",
// which no id has.
func (r Request) FileName() string {
	if r.Name == transport.AnyName {
		return string(r.Role)
	}
	if r.Service != "" {
		return string(r.Role) + "-" + r.Name + "@" + r.Service
	}
	return string(r.Role) + "-" + r.Name
}

// Issued has the paths of the files that a process needs.
type Issued struct{ Cert, Key, CA string }

// Issue creates a certificate with the CA in dir. It writes the certificate, its key and a copy of the CA's certificate to out, which
// can be the same directory. If dir lacks the root's key, an intermediate there signs, and follows the certificate in its file.
func Issue(dir, out string, request Request, now time.Time) (Issued, error) {
	if err := request.validate(); err != nil {
		return Issued{}, err
	}
	ca, err := load(dir)
	if err != nil {
		return Issued{}, err
	}
	if err := checkOut(out, ca.root); err != nil {
		return Issued{}, err
	}
	certificate, key, err := ca.sign(request, now)
	if err != nil {
		return Issued{}, err
	}
	base := request.FileName()
	if err := write(out, base+".pem", certificate, base+KeySuffix, key); err != nil {
		return Issued{}, err
	}
	return Issued{
		Cert: filepath.Join(out, base+".pem"), Key: filepath.Join(out, base+KeySuffix), CA: filepath.Join(out, CAName),
	}, copyAuthority(out, ca.root)
}

// IssuePEM is like Issue, but returns the certificate and its key instead of writing them.
func IssuePEM(dir string, request Request, now time.Time) (certificate, key []byte, err error) {
	if err := request.validate(); err != nil {
		return nil, nil, err
	}
	ca, err := load(dir)
	if err != nil {
		return nil, nil, err
	}
	return ca.sign(request, now)
}

// sign makes a key and its certificate, in PEM format.
func (a authority) sign(request Request, now time.Time) (chain, private []byte, err error) {
	if request.Role == RoleIntermediate && a.signer.MaxPathLenZero {
		return nil, nil, errors.New("this CA cannot sign an intermediate: that needs ca-key.pem, and a ca.pem that permits intermediates")
	}
	template, err := request.template(a.signer, now)
	if err != nil {
		return nil, nil, err
	}
	key, err := newKey()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot make a key: %w", err)
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, a.signer, key.Public(), a.key)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot make the certificate: %w", err)
	}
	if chain = encode(blockCertificate, certificate); a.signer != a.root {
		chain = append(chain, encode(blockCertificate, a.signer.Raw)...)
	}
	private, err = encodeKey(key)
	return chain, private, err
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the key: %w", err)
	}
	return encode(blockKey, raw), nil
}

// validate returns an error if no process could use such a certificate.
func (r Request) validate() error {
	if err := checkName(r.Role, r.Name); err != nil {
		return err
	}
	if r.Service != "" && r.Role != transport.RoleNode {
		return fmt.Errorf("only a node's certificate names a service; that of the role %s holds for all", r.Role)
	}
	if err := api.ValidateServiceName(r.Service); r.Service != "" && err != nil {
		return err
	}
	for _, host := range r.Hosts {
		if net.ParseIP(host) == nil && !isName(host) {
			return fmt.Errorf("host %q is neither an IP address nor a name; it must not have a port", api.Truncate(host))
		}
	}
	if r.Role == RoleIntermediate {
		return nil
	}
	return checkDays(r.Days)
}

func checkName(role transport.Role, name string) error {
	switch role {
	case transport.RoleMember, RoleIntermediate:
		return api.ValidateMemberName(name)
	case transport.RoleNode:
		return api.NodeID(name).Validate()
	case transport.RoleProxy:
		if name == transport.AnyName {
			return nil
		}
		return api.ProxyID(name).Validate()
	}
	if !namePattern.MatchString(name) {
		return fmt.Errorf("name %q is not 1 to 64 of A-Z a-z 0-9 . _ @ -, beginning with a letter or digit", api.Truncate(name))
	}
	return nil
}

// isName reports whether a host is a DNS name, with or without a wildcard.
func isName(host string) bool {
	return api.ValidateAddress(net.JoinHostPort(strings.TrimPrefix(host, "*."), "1")) == nil
}

// newKey returns a key that package secrets knows in any file.
func newKey() (key *ecdsa.PrivateKey, err error) {
	for range 2 { // one value in four billion is no key
		if key, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), secrets.New()); err == nil {
			break
		}
	}
	return key, err
}

func checkDays(days int) error {
	if days < 1 || days > DaysMax {
		return fmt.Errorf("%d days is not between 1 and %d", days, DaysMax)
	}
	return nil
}

func newTemplate(subject pkix.Name, now time.Time, days int) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), serialBits))
	if err != nil {
		return nil, fmt.Errorf("cannot generate a serial number: %w", err)
	}
	return &x509.Certificate{
		SerialNumber: serial, Subject: subject,
		NotBefore: now.Add(-skew), NotAfter: now.Add(time.Duration(days) * day),
	}, nil
}

// template returns the template of a certificate. Members, proxies and nodes can use it as client and as server, others only as client.
func (r Request) template(authority *x509.Certificate, now time.Time) (*x509.Certificate, error) {
	subject := pkix.Name{Organization: []string{r.Role.Organization()}, OrganizationalUnit: r.Identity().Units(), CommonName: r.Name}
	template, err := newTemplate(subject, now, r.Days)
	if err != nil {
		return nil, err
	}
	if now.After(authority.NotAfter) {
		return nil, fmt.Errorf("the CA expired on %s", authority.NotAfter.Format(time.DateOnly))
	}
	if template.NotAfter.After(authority.NotAfter) {
		template.NotAfter = authority.NotAfter
	}
	template.BasicConstraintsValid = true
	if r.Role == RoleIntermediate {
		template.NotBefore, template.NotAfter = authority.NotBefore, authority.NotAfter
		template.IsCA, template.MaxPathLenZero, template.KeyUsage = true, true, x509.KeyUsageCertSign
		return template, nil
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	switch r.Role {
	case transport.RoleMember, transport.RoleProxy, transport.RoleNode:
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template, nil
}
