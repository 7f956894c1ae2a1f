// Package console serves the console to the browser of one person, on a port of their machine. It forwards the pages' requests
// to the control API with that person's certificate or token, which the browser does not get.
//
// Everyone who can use the port has the person's permissions. So it serves the API only to a browser that was opened with a secret
// address, and only to pages of its own.
package console

import (
	"crypto/rand"
	"crypto/subtle"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/transport"
	pages "github.com/stead-io/stead/internal/console"
	"github.com/stead-io/stead/internal/http/pageguard"
)

// cookieName is the name of the cookie that permits requests to the API.
const cookieName = "stead-console"

// Config configures a Console.
type Config struct {
	// Members are the base URLs of control-plane members.
	Members []string
	// Security configures the connections to them.
	Security transport.Security
	// Token returns the token for the members. Nil means that there is none.
	Token func() string
	// Actor is the name under which the history shows changes.
	Actor string
	// Service is the one that the first page is about. Empty: the page lists all, if there are several.
	Service string
}

// Console is an http.Handler for one person.
//
// Browsers send a cookie to all ports of a host. Another user of the machine could listen on one of them. The path of this
// cookie cannot be guessed, so a browser sends it only to the console.
type Console struct {
	entrance string // path that sets the cookie
	prefix   string // path before that of the pages and the API
	query    string // of the first page
	cookie   string
	pages    http.Handler
	api      *members
}

// New returns a console. The caller must close it.
func New(config Config) *Console {
	c := &Console{entrance: "/" + rand.Text(), prefix: "/" + rand.Text(), cookie: rand.Text(), api: newMembers(config)}
	if config.Service != "" {
		c.query = "?service=" + url.QueryEscape(config.Service)
	}
	c.pages = http.StripPrefix(c.prefix, pages.Handler())
	return c
}

// Close closes idle connections to the members.
func (c *Console) Close() { c.api.close() }

// URL returns the address to open in a browser. Everyone who knows it has the person's permissions.
func (c *Console) URL(address net.Addr) string { return "http://" + address.String() + c.entrance }

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path, inside := strings.CutPrefix(r.URL.Path, c.prefix)
	_, apiPath := splitService(path)
	otherName, otherPage := pageguard.Guard{}.CheckName(r), pageguard.CheckSender(r)
	switch {
	case otherName != nil:
		refuse(w, "this port is only for this machine: its name in the address must be localhost or a loopback address")
	case same(r.URL.Path, c.entrance):
		http.SetCookie(w, &http.Cookie{Name: cookieName, Value: c.cookie, Path: c.prefix + "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Referrer-Policy", "no-referrer")
		http.Redirect(w, r, c.prefix+pages.Path+c.query, http.StatusSeeOther)
	case !inside:
		refuse(w, "open the address that `stead console` has printed")
	case strings.HasPrefix(path, pages.Path):
		c.pages.ServeHTTP(w, r)
	case !strings.HasPrefix(apiPath, "/v1/"):
		api.NewProblem(api.CodeNotFound, "%s is not a path of the console", api.Truncate(path)).WriteTo(w)
	case otherPage != nil:
		otherPage.WriteTo(w)
	case !c.permits(r):
		api.NewProblem(api.CodeUnauthenticated, "this browser has not opened the address that `stead console` has printed").WriteTo(w)
	default:
		c.api.forward(w, r, path)
	}
}

// refuse responds with a text for the person who has typed an address.
func refuse(w http.ResponseWriter, text string) { http.Error(w, text, http.StatusForbidden) }

func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

func (c *Console) permits(r *http.Request) bool {
	for _, cookie := range r.CookiesNamed(cookieName) {
		if same(cookie.Value, c.cookie) {
			return true
		}
	}
	return false
}
