package servers

import (
	"github.com/spf13/cobra"

	"github.com/stead-io/stead/cmd/stead/internal/cli"
	"github.com/stead-io/stead/dataplane"
)

// addStickyFlags adds the flags for the cookie that a proxy sets in clusters with no-key=sticky.
func addStickyFlags(command *cobra.Command, cookie *dataplane.StickyCookie) {
	flags := command.Flags()
	flags.StringVar(&cookie.Name, "sticky-cookie", cookie.Name, "`name` of the cookie for clients without a key, with no-key=sticky; an added service appends -SERVICE; all proxies need the same")
	flags.StringVar(&cookie.SameSite, "sticky-samesite", cookie.SameSite, "SameSite of the sticky cookie: lax, strict or none")
	cli.CompleteWords(command, "sticky-samesite", dataplane.SameSiteLax, dataplane.SameSiteStrict, dataplane.SameSiteNone)
	flags.StringVar(&cookie.Secure, "sticky-secure", cookie.Secure, "Secure of the sticky cookie: always, never or auto, which is if the client uses TLS")
	cli.CompleteWords(command, "sticky-secure", dataplane.SecureAuto, dataplane.SecureAlways, dataplane.SecureNever)
	flags.StringVar(&cookie.Domain, "sticky-domain", cookie.Domain, "`domain` of the sticky cookie; by default only the host that the client has requested")
	flags.DurationVar(&cookie.MaxAge, "sticky-max-age", cookie.MaxAge, "Max-Age of the sticky cookie, from its first response; 0: until the browser is closed")
}
