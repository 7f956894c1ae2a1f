//go:build e2e && linux

package e2e

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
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
	post := func(fields url.Values, status int, text string) {
		t.Helper()
		response, err := visitor.PostForm(form, fields)
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		if got := response.Header.Get("Location") + string(body); response.StatusCode != status || !strings.Contains(got, text) {
			t.Errorf("%q: %d %s, want %d and %s", fields, response.StatusCode, got, status, text)
		}
	}
	for name, key := range map[string]string{
		"Ann's <b>{secret}": "ann-s-b-secret", "Müller": "muller", "Łódź": "lodz", "Ørsted": "orsted", "Straße_7": "strasse-7", "İzmir": "izmir",
		"Москва 24": "", "東京 1": "", "<>": "", strings.Repeat("a", 64): "",
	} {
		post(url.Values{"name": {name}}, 200, `name="key" value="`+key+`"`)
	}
	c.wantTenants() // no visitor has confirmed an address
	f := func(name, key, visit string, status int, text string) {
		t.Helper()
		post(url.Values{"name": {name}, "key": {key}, "visit": {visit}}, status, text)
	}
	f("Ann's <b>{secret}", "ann-s-b-secret", "1", 303, "http://ann-s-b-secret.localhost:")
	f("Ann's <b>{secret}", "ann-s-b-secret", "1", 303, "http://ann-s-b-secret.localhost:")
	f("Ann's <b>{secret}", "ann-s-b-secret", "2", 409, "ann-s-b-secret.localhost is taken")
	f("Ann's <b>{secret}", "ann-s-b-secret", "2", 409, `value="Ann&#x27;s &lt;b&gt;{secret}"`)
	f("Москва 24", " Moskva-24", "1", 303, "http://moskva-24.localhost:")
	f("Łódź", "łódź", "1", 400, "Please use 1 to 63 letters")
	f("Łódź", "", "1", 400, "Please use 1 to 63 letters")
	f("<>", `"><i>`, "1", 400, `value="&quot;&gt;&lt;i&gt;"`)
	f("<>", "<>", `"><b>`, 400, `value="&quot;&gt;&lt;b&gt;"`)
	if got := c.page("ann-s-b-secret.localhost"); !strings.Contains(got, "<h1>Ann&#x27;s &lt;b&gt;{secret}</h1>") {
		t.Errorf("the site: %s", got)
	}
	c.run("tokens revoke sign-up")
	f("Bob", "bob", "3", 503, "Please try again")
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
	page.Await("Its address", ".localhost")
	picture("sign-up-address")
	page.Click("Create it")
	page.Await(name, "Welcome to your own site, at img-src-x-onerror-alert-1-ann-s-b-cafe-b.localhost")
	if title := page.Title(); title != name {
		t.Errorf("the title is %q", title)
	}
	picture("sign-up-site")

	page.Go(form)
	page.Type("Name of your site", name)
	page.Await("Its address")
	page.Click("Create it")
	page.Await("The address img-src-x-onerror-alert-1-ann-s-b-cafe-b.localhost is taken.")
	picture("sign-up-taken")
	page.Size(390, 844)
	if page.IsTooWide() {
		t.Errorf("the page is wider than a phone:\n%s", page.Text())
	}
	page.Type("Its address, which cannot be changed later", "</>")
	page.Await("Please use 1 to 63 letters")
	checkFaults(t, page)
}
