package domains

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
)

const domainsAddLong = `Send all requests for a host to a key. The command ends when the proxies do so; a certificate follows if the members have
--acme-email. Without KEY, the key rules decide, and the host only gets a certificate.

A wildcard with KEY leads all hosts that it covers to that key. Clients without a proxy use only the key rules, not the
added hosts. A request gets 421 if its connection's certificate does not cover its host, unless it comes from
--trusted-proxies. To serve clients that send no server name (SNI), give the proxies --client-tls-cert.

Add a host again to replace its certificate with your own, or to repeat a failed order now.

With --redirect, the proxies redirect its requests to another host, with path and query. Add it again with KEY to end that.

With --api, the proxies pass its requests on to the control API: only over HTTPS, with a token of stead tokens create, and for the routes
of the role tenants.`

// domainsAddFlags are the flags of stead domains add.
type domainsAddFlags struct {
	api.DomainAdd
	cert, certKey string
	isHex         bool
}

func domainsAddCommand(o *connection.Flags) *cobra.Command {
	f := &domainsAddFlags{}
	command := &cobra.Command{
		Use: "add HOST [KEY]", Short: "Route a host to a key, and give it a certificate", Long: domainsAddLong, Args: cobra.RangeArgs(1, 2), RunE: o.Run(f.run),
		Example: "  stead domains add shop.acme.com acme\n  stead domains add www.acme.com --redirect acme.com\n  stead domains add '*.example.com' --cert fullchain.pem --cert-key privkey.pem",
	}
	flags := command.Flags()
	flags.StringVar(&f.cert, "cert", "", "PEM `file` with your own certificate, followed by its chain; you renew it")
	flags.StringVar(&f.certKey, "cert-key", "", "PEM `file` with its private key, unless --cert has that too")
	flags.StringVar(&f.Redirect, "redirect", "", "`host` to which all requests are redirected")
	flags.BoolVar(&f.API, "api", false, "lead the host to the control API, for tokens of the role tenants")
	flags.BoolVar(&f.Renew, "renew", false, "order a certificate now, also in place of your own, which serves until then")
	flags.BoolVar(&f.SkipDNSCheck, "skip-dns-check", false, "order certificates even if the members' resolver does not lead to the proxies")
	flags.BoolVar(&f.Force, "force", false, "add the host although no-key=any or sticky has served it so far, or take it from a key for --redirect or --api")
	flags.BoolVar(&f.isHex, "hex", false, "the key is in hex")
	return command
}

func (f *domainsAddFlags) run(s *connection.Session, args []string) error {
	keys, err := cli.EncodeKeyArguments(args[1:], f.isHex)
	if err = cmp.Or(err, f.readCertificate()); err != nil {
		return err
	}
	if s.Command.Flags().Changed("redirect") && f.Redirect == "" {
		return exit.Usage("--redirect needs a host; to end a redirect, add the host with its key, or remove it")
	}
	f.Host, f.Key = args[0], cmp.Or(keys...)
	added, err := s.Client.AddDomain(s.Context(), f.DomainAdd)
	if err != nil {
		return err
	}
	s.Out.Tell("added host %s", added.Host)
	if added.Note != "" {
		s.Out.Say("%s", added.Note)
	}
	if strings.Count(f.Certificate, "BEGIN CERTIFICATE") == 1 {
		s.Out.Say("%s has no chain: only clients that trust its issuer itself accept it", f.cert)
	}
	if key, err := api.DecodeKey(added.Key); added.API {
		s.Out.Say("proxies pass requests for https://%s with a token on to the control API", added.Host)
	} else if err != nil && added.Redirect != "" {
		s.Out.Say("%s belongs to no key: it redirects until you remove it", added.Host)
	} else if err != nil {
		s.Out.Say("%s belongs to no key: the key rules decide for each request", added.Host)
	} else if detail, err := s.Client.Key(s.Context(), key); err == nil && !detail.HasState {
		s.Out.Say("key %s has no state yet", output.PrintableKey(added.Key))
	}
	return s.Out.Print(added, func(t *output.Table) { *t = Table(added.Domain) })
}

func (f *domainsAddFlags) readCertificate() (err error) {
	switch {
	case f.cert == "" && f.certKey != "":
		return exit.Usage("--cert-key needs --cert")
	case f.cert == "":
		return nil
	}
	if f.Certificate, err = cli.ReadKeyMaterial(f.cert); err == nil {
		f.PrivateKey, err = cli.ReadKeyMaterial(cmp.Or(f.certKey, f.cert))
	}
	if err != nil {
		return exit.WithAdvice(fmt.Errorf("cannot read the certificate: %w", err), "use PEM files; to convert others: openssl x509 -inform der, or openssl pkcs12 -nodes")
	}
	return nil
}
