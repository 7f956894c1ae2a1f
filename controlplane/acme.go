package controlplane

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/mail"
	"net/url"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/controlplane/internal/dns"
	"github.com/stead-io/stead/controlplane/internal/issuer"
	"github.com/stead-io/stead/internal/domains"
)

// ACMEURLDefault is the directory of Let's Encrypt.
const ACMEURLDefault = "https://acme-v02.api.letsencrypt.org/directory"

// ACME says how the leader gets certificates for listed hosts. It should be the same on all members.
type ACME struct {
	// Email is the contact of the account. Setting it accepts the CA's terms. Empty: nothing is ordered.
	Email string
	// URL is that of the CA's directory. If it changes, all certificates are ordered again.
	URL string
	// Roots verify the CA's HTTPS. Nil: those of the system.
	Roots *x509.CertPool
	// DNS also orders wildcards, for which the CA asks the members' DNS.
	DNS bool
}

func (c Config) validateACME() error {
	_, err := c.issuerConfig()
	return err
}

func (c Config) issuerConfig() (config issuer.Config, err error) {
	if config.Seal, err = domains.NewSeal(c.SealKey); err != nil {
		return config, err
	}
	if c.ACME.Email == "" {
		if c.ACME.DNS || c.ACME.Roots != nil || c.ACME.URL != "" && c.ACME.URL != ACMEURLDefault {
			err = errors.New("the other --acme flags need --acme-email")
		}
		return config, err
	}
	if address, err := mail.ParseAddress(c.ACME.Email); err != nil || address.Address != c.ACME.Email {
		return config, fmt.Errorf("--acme-email %q is not an address like ops@example.com", api.Truncate(c.ACME.Email))
	}
	switch directory, err := url.Parse(c.ACME.URL); {
	case err != nil || directory.Scheme != "https" || directory.Host == "":
		return config, errors.New("--acme-url must begin with https://")
	case config.Seal == nil:
		return config, errors.New("--acme-email needs --seal-key")
	case c.ACME.DNS && c.DNS.Listen == "":
		return config, errors.New("--acme-dns needs --dns-listen")
	case c.ACME.DNS:
		config.Zone, config.ZoneDelay = c.DNS.Zone, c.DNS.TTL+2*dns.RefreshInterval
	}
	config.URL, config.Email, config.Roots = c.ACME.URL, c.ACME.Email, c.ACME.Roots
	return config, nil
}
