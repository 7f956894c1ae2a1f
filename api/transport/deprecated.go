package transport

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
)

// Beneath is the earlier name of ConnWrapper.
//
// Deprecated: use ConnWrapper.
type Beneath = ConnWrapper

// Callers is the earlier name of ClientPolicy.
//
// Deprecated: use ClientPolicy.
type Callers = ClientPolicy

// Advertised calls AdvertiseAddress.
//
// Deprecated: use AdvertiseAddress.
func Advertised(listen, advertise string) (string, error) {
	return AdvertiseAddress(listen, advertise)
}

// Refused calls IsCertificateRejected.
//
// Deprecated: use IsCertificateRejected.
func Refused(err error) bool {
	return IsCertificateRejected(err)
}

// Socket calls ListenerFile.
//
// Deprecated: use ListenerFile.
func Socket(of net.Listener) (*os.File, error) {
	return ListenerFile(of)
}

// TCP calls TCPListener.
//
// Deprecated: use TCPListener.
func TCP(of net.Listener) (*net.TCPListener, bool) {
	return TCPListener(of)
}

// CallerOf calls PeerIdentity.
//
// Deprecated: use PeerIdentity.
func CallerOf(state *tls.ConnectionState) (caller Identity, known bool) {
	return PeerIdentity(state)
}

// IdentityOf calls CertificateIdentity.
//
// Deprecated: use CertificateIdentity.
func IdentityOf(certificate *x509.Certificate) (Identity, error) {
	return CertificateIdentity(certificate)
}

// Become calls ReplaceWith.
//
// Deprecated: use ReplaceWith.
func (c *Certificate) Become(other *Certificate) {
	c.ReplaceWith(other)
}

// AdoptFor calls ListenFile.
//
// Deprecated: use ListenFile.
func (s Security) AdoptFor(socket *os.File, clients ClientPolicy, wrappers ...ConnWrapper) (net.Listener, error) {
	return s.ListenFile(socket, clients, wrappers...)
}

// CheckOwn calls CheckIdentity.
//
// Deprecated: use CheckIdentity.
func (s Security) CheckOwn(needed Identity) error {
	return s.CheckIdentity(needed)
}
