package servers

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/dataplane"
)

func TestStickyFlags(t *testing.T) {
	f := func(line string, want dataplane.StickyCookie, ok bool) {
		t.Helper()
		flags := proxyFlags{config: dataplane.NewConfig()}
		c, err := flags.complete(parse(t, line, flags.add))
		if err == nil {
			err = c.Validate()
		}
		if (err == nil) != ok || ok && c.StickyCookie != want {
			t.Errorf("%q gives %+v, %v, want %+v", line, c.StickyCookie, err, want)
		}
	}
	f("", dataplane.StickyCookie{Name: api.KeyCookie, SameSite: "lax", Secure: "auto"}, true)
	f("--sticky-cookie sid --sticky-samesite None --sticky-secure always --sticky-domain example.com --sticky-max-age 12h",
		dataplane.StickyCookie{Name: "sid", SameSite: "none", Secure: "always", Domain: "example.com", MaxAge: 12 * time.Hour}, true)
	f("--sticky-samesite none --sticky-secure never", dataplane.StickyCookie{}, false)
}
