//go:build e2e && linux

package programs

import (
	"net/http"
	"testing"
)

// djangoWritesPerTenant is how often a client writes until it signs up again.
const djangoWritesPerTenant = 4

// TestDjango runs Django under gunicorn with three workers. A sign-up creates the tenant's database by Django's migrations, in many
// transactions, on a node that usually does not serve that tenant. Meanwhile other clients sign up, and write notes.
func TestDjango(t *testing.T) {
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	project := testdata(t, "django")
	need(t, "install the packages gunicorn and python3-django", "env", "DATABASES=", "gunicorn", "--check-config", "--chdir", project, "notes.wsgi")
	f := func(name, path string, control ...string) {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, setup{
				control: append([]string{"--keys", "path:/sites/{key}/"}, control...),
				sidecar: []string{"--sqlite", "{data}/{key}.sqlite3", "--", "gunicorn", "--workers", "3", "--preload",
					"--bind", "127.0.0.1:{port}", "--chdir", project, "--env", "DATABASES={data}", "notes.wsgi"},
			})
			if _, err := send(http.MethodPost, s.url+"/sites/central/install", ""); err != nil {
				t.Fatal(err)
			}
			(&trial{site: s, users: &djangoUsers{url: s.url, signUpPath: path}}).run()
		})
	}
	f("central_sign-up", djangoCentralPath)
	f("sign-up_without_key", "/signup", "--no-key", "any")
}

// djangoCentralPath is the sign-up that also lists the tenant in the database of the key central.
const djangoCentralPath = "/sites/central/signup"

// djangoUsers sign up, write some notes to their new tenant, and sign up again.
type djangoUsers struct {
	url, signUpPath string
	tenants         [clientCount]string
	calls           [clientCount]int
}

func (u *djangoUsers) write(client int, word string) ([]fact, error) {
	u.calls[client]++
	if tenant := u.tenants[client]; tenant != "" && u.calls[client]%djangoWritesPerTenant != 0 {
		_, err := send(http.MethodPost, u.url+"/sites/"+tenant+"/notes", word)
		return []fact{{tenant, word}}, err
	}
	if _, err := send(http.MethodPost, u.url+u.signUpPath, word); err != nil {
		return nil, err
	}
	u.tenants[client] = word
	if u.signUpPath == djangoCentralPath {
		return []fact{{word, "owner"}, {"central", word}}, nil
	}
	return []fact{{word, "owner"}}, nil
}

func (u *djangoUsers) read(key string) (string, error) {
	return send(http.MethodGet, u.url+"/sites/"+key+"/notes", "")
}
