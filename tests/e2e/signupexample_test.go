//go:build e2e && linux

package e2e

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/browser"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// startSignUpForm runs examples/sign-up with a token as in its README, and returns the form's URL.
func startSignUpForm(t *testing.T) (c signUpCluster, form string) {
	c = startSignUps(t, cluster.Options{}, 1)
	c.run("deploy site --dir ../../examples/sign-up -- /usr/bin/python3 {release}/welcome.py {port}")
	c.run("programs default site")
	token := stead(t, c.Cluster, "tokens", "create", "sign-up", "--role", "tenants", "--variable", "TITLE")
	address := cluster.FreeAddress(t)
	cluster.Run(t, "form", "/usr/bin/env", "STEAD_TOKEN="+strings.TrimSpace(token), "no_proxy=*", "/usr/bin/python3", "../../examples/sign-up/form.py",
		port(address), "http://"+c.APIs[0], "http://{host}:"+port(c.ProxyAddrs[0])+"/")
	form = "http://" + address + "/"
	wait.NoError(t, func() error {
		_, err := try(t.Context(), http.MethodGet, form, nil)
		return err
	})
	return c, form
}

func TestSignUpExample(t *testing.T) {
	t.Parallel()
	c, form := startSignUpForm(t)
	visitor := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	defer visitor.CloseIdleConnections()
	f := func(name, visit string, status int, text string) {
		t.Helper()
		response, err := visitor.PostForm(form, url.Values{"name": {name}, "visit": {visit}})
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if got := response.Header.Get("Location") + string(body); response.StatusCode != status || !strings.Contains(got, text) {
			t.Errorf("%q: %d %s, want %d and %s", name, response.StatusCode, got, status, text)
		}
	}
	f("Ann's <b>{secret}", "1", 303, "http://ann-s-b-secret.localhost:")
	f("Ann's <b>{secret}", "1", 303, "http://ann-s-b-secret.localhost:")
	f("Ann's <b>{secret}", "2", 409, "Ann&#x27;s &lt;b&gt;{secret} is taken")
	f("Müller", "1", 303, "http://muller.localhost:")
	f("<>", `"><b>`, 400, `value="&quot;&gt;&lt;b&gt;"`)
	if got := c.page("ann-s-b-secret.localhost"); !strings.Contains(got, "<h1>Ann&#x27;s &lt;b&gt;{secret}</h1>") {
		t.Errorf("the site: %s", got)
	}
	c.run("tokens revoke sign-up")
	f("Bob", "3", 503, "Please try again")
}

func TestSignUpExampleInABrowser(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const name = `"><img src=x onerror=alert(1)> Ann's <b>Café</b>`
	_, form := startSignUpForm(t)
	page := browser.Open(t, form)
	picture := tallPictures(t, page, 520)
	page.Await("Get your own site")
	picture("sign-up-form")
	page.Type("Name of your site", name)
	page.Await(name, "Welcome to your own site, at img-src-x-onerror-alert-1-ann-s-b-cafe-b.localhost")
	if title := page.Title(); title != name {
		t.Errorf("the title is %q", title)
	}
	picture("sign-up-site")

	page.Go(form)
	page.Type("Name of your site", name)
	page.Await("The address for " + name + " is taken.")
	picture("sign-up-taken")
	page.Size(390, 844)
	if page.IsTooWide() {
		t.Errorf("the page is wider than a phone:\n%s", page.Text())
	}
	page.Type("Name of your site", "</>")
	page.Await("Please use 1 to 63 letters")
	checkFaults(t, page)
}
