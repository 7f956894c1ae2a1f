package servers

import (
	"crypto/x509"
	"encoding/hex"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/controlplane"
	"github.com/stead-io/stead/internal/domains"
)

// sealFlag is --seal-key of members and proxies.
type sealFlag struct{ path string }

func (f *sealFlag) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.path, "seal-key", "", "`file` with 64 hex digits that encrypt the private keys of stead domains; the same on all members and proxies")
}

// read returns nil if the flag is not set.
func (f *sealFlag) read() ([]byte, error) {
	if f.path == "" {
		return nil, nil
	}
	text, err := cli.ReadKeyMaterial(f.path)
	if err != nil {
		return nil, exit.Usage("cannot read --seal-key: %v", err)
	}
	key, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil || len(key) != domains.SealKeyBytes {
		return nil, exit.Usage("--seal-key %s must have 64 hex digits; make them with: openssl rand -hex 32", f.path)
	}
	return key, nil
}

// acmeFlags are a member's flags for certificates of hosts.
type acmeFlags struct {
	seal  sealFlag
	roots string
}

func (f *acmeFlags) add(flags *pflag.FlagSet, config *controlplane.ACME) {
	f.seal.add(flags)
	flags.StringVar(&config.Email, "acme-email", "", "order certificates for stead domains with this `address` as the contact, and accept the CA's terms")
	flags.StringVar(&config.URL, "acme-url", config.URL, "`URL` of the CA's ACME directory")
	flags.StringVar(&f.roots, "acme-ca", "", "PEM `file` with the root that verifies --acme-url; by default the system's roots")
	flags.BoolVar(&config.DNS, "acme-dns", false, "also order wildcards; the CA must reach --dns-listen on port 53")
}

// complete reads the files.
func (f *acmeFlags) complete(config *controlplane.Config) (err error) {
	if config.SealKey, err = f.seal.read(); err != nil || f.roots == "" {
		return err
	}
	text, err := cli.ReadKeyMaterial(f.roots)
	if err != nil {
		return exit.Usage("cannot read --acme-ca: %v", err)
	}
	if config.ACME.Roots = x509.NewCertPool(); !config.ACME.Roots.AppendCertsFromPEM([]byte(text)) {
		return exit.Usage("--acme-ca %s has no certificate in PEM", f.roots)
	}
	return nil
}
