package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"github.com/stead-io/stead/api"
)

// Role is the role of a process or person in a cluster. In a certificate it is the organization (O) of the subject, after the
// prefix "stead-".
type Role string

// Values of Role. They are in issued certificates and must not change.
const (
	RoleMember   Role = "member"   // a member of the control plane
	RoleProxy    Role = "proxy"    // a proxy
	RoleNode     Role = "node"     // a node
	RoleOperator Role = "operator" // a person or program that can read and change everything
	RoleReader   Role = "reader"   // a person or program that can read everything
	RoleClient   Role = "client"   // a program that sends requests to the nodes directly
)

// RoleTenants is the role of a program that creates and manages keys, but cannot reach their data. Only a token that the cluster keeps
// has it, and no certificate.
const RoleTenants Role = "tenants"

// Roles lists the roles that certificates can have.
var Roles = []Role{RoleMember, RoleProxy, RoleNode, RoleOperator, RoleReader, RoleClient}

const (
	organizationPrefix = "stead-"
	servicePrefix      = "stead-service-"
)

// Organization returns the role as it is in certificates, with its prefix.
func (r Role) Organization() string { return organizationPrefix + string(r) }

// ParseRole parses a role. "read-only" is another name for reader.
func ParseRole(text string) (Role, error) {
	if text == "read-only" {
		return RoleReader, nil
	}
	for _, role := range Roles {
		if text == string(role) {
			return role, nil
		}
	}
	return "", fmt.Errorf("%q is none of the roles member, proxy, node, operator, reader and client", text)
}

// Identity identifies a process or person.
type Identity struct {
	Role Role
	Name string // the common name (CN) in certificates: a member's name, or an id. If empty, an expected identity matches all names.
	// Service is that of a node, or empty for the first service of the cluster. In a certificate it is an organizational unit (OU), after
	// the prefix "stead-service-". In an expected identity it has no effect; see [Security].Service.
	Service string
}

// NewIdentity returns the identity with a role and a name as [Identity.String] writes it: that of a node can be SERVICE/ID.
func NewIdentity(role Role, name string) Identity {
	if service, id, hasService := strings.Cut(name, "/"); hasService && role == RoleNode {
		return Identity{Role: role, Name: id, Service: service}
	}
	return Identity{Role: role, Name: name}
}

// HoldsFor reports whether the identity is valid in the service with some settings. That of a node holds for one service, the others for all.
func (i Identity) HoldsFor(settings api.Settings) bool {
	if i.Role != RoleNode {
		return true
	}
	if i.Service == "" {
		return !settings.Added
	}
	return i.Service == settings.Service
}

// Units returns the organizational units of a certificate for the identity.
func (i Identity) Units() []string {
	if i.Service == "" {
		return nil
	}
	return []string{servicePrefix + i.Service}
}

// AnyName is the common name in a certificate that all proxies can share, whatever their ids.
const AnyName = "*"

// String returns the role and the name, with the service of a node before its id.
func (i Identity) String() string {
	if i.Service != "" {
		return string(i.Role) + " " + i.Service + "/" + i.Name
	}
	return strings.TrimSpace(string(i.Role) + " " + i.Name)
}

// matches reports whether the identity is the expected one.
func (i Identity) matches(expected Identity) bool {
	return i.Role == expected.Role && (expected.Name == "" || i.Name == expected.Name)
}

// Errors of certificates.
var (
	// ErrNoIdentity means that a certificate of the cluster's CA has no valid [Identity].
	ErrNoIdentity = errors.New("the certificate has no valid role and name")
	// ErrDistrust means that TLS failed after a connection was established.
	ErrDistrust = errors.New("cannot verify the peer")
	// ErrImpostor means that a certificate has another identity than expected.
	ErrImpostor = errors.New("the certificate has another identity")
)

// nameMax is the maximum length of a name. It is that of an id.
const nameMax = 64

// CertificateIdentity returns the identity in a certificate. The subject can have other organizations, but only one role.
func CertificateIdentity(certificate *x509.Certificate) (Identity, error) {
	identity := Identity{Name: certificate.Subject.CommonName}
	for _, organization := range certificate.Subject.Organization {
		text, found := strings.CutPrefix(organization, organizationPrefix)
		role, err := ParseRole(text)
		if !found || err != nil || organization != role.Organization() {
			continue
		}
		if identity.Role != "" {
			return Identity{}, fmt.Errorf("%w: it has more than one role", ErrNoIdentity)
		}
		identity.Role = role
	}
	if identity.Role == "" {
		return Identity{}, fmt.Errorf("%w: its O is not one of stead-member, stead-proxy, stead-node, stead-operator, stead-reader, stead-client", ErrNoIdentity)
	}
	if identity.Name == "" || len(identity.Name) > nameMax || strings.ContainsFunc(identity.Name, unprintable) {
		return Identity{}, fmt.Errorf("%w: its CN is not 1 to %d printable characters", ErrNoIdentity, nameMax)
	}
	for _, unit := range certificate.Subject.OrganizationalUnit {
		service, found := strings.CutPrefix(unit, servicePrefix)
		if !found {
			continue
		}
		if identity.Role != RoleNode || identity.Service != "" || api.ValidateServiceName(service) != nil {
			return Identity{}, fmt.Errorf("%w: only a node has an OU=%sNAME, and only one", ErrNoIdentity, servicePrefix)
		}
		identity.Service = service
	}
	return identity, nil
}

func unprintable(c rune) bool { return c < ' ' || c > '~' }

// PeerIdentity returns the identity of the client of an accepted connection. known is false if the connection is unencrypted or
// the client has sent no certificate.
func PeerIdentity(state *tls.ConnectionState) (caller Identity, known bool) {
	if state == nil || len(state.VerifiedChains) == 0 {
		return Identity{}, false
	}
	caller, err := CertificateIdentity(state.PeerCertificates[0])
	return caller, err == nil
}
