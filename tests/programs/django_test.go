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
	f := func(name, path string, control ...string) {
		t.Run(name, func(t *testing.T) {
			s := startDjango(t, control)
			(&trial{site: s, users: &djangoUsers{url: s.url, signUpPath: path}}).run()
		})
	}
	f("central_sign-up", djangoCentralPath)
	f("sign-up_without_key", "/signup", "--no-key", "any")
}

func startDjango(t *testing.T, control []string, sidecar ...string) *site {
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	project := testdata(t, "django")
	need(t, "install the packages gunicorn and python3-django", "env", "DATABASES=", "gunicorn", "--check-config", "--chdir", project, "notes.wsgi")
	s := startSite(t, setup{
		control: append([]string{"--keys", "path:/sites/{key}/"}, control...),
		sidecar: append(sidecar, "--sqlite", "{data}/{key}.sqlite3", "--", "gunicorn", "--workers", "3", "--preload",
			"--bind", "127.0.0.1:{port}", "--chdir", project, "--env", "DATABASES={data}", "notes.wsgi"),
	})
	if _, err := send(http.MethodPost, s.url+"/sites/central/install", ""); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestDjangoUploads keeps files in Django's FileSystemStorage, with --files. No row may be without its file.
func TestDjangoUploads(t *testing.T) {
	s := startDjango(t, nil, "--files", "{data}/uploads/{key}/")
	for _, tenant := range tenants() {
		if _, err := send(http.MethodPost, s.url+djangoCentralPath, tenant); err != nil {
			t.Fatal(err)
		}
	}
	(&trial{site: s, users: djangoUploaders{s.url}, pauses: true}).run()
}

type djangoUploaders struct{ url string }

func (u djangoUploaders) write(_ int, word string) ([]fact, error) {
	_, err := send(http.MethodPost, u.url+"/sites/"+tenantOf(word)+"/uploads", word)
	return []fact{{tenantOf(word), word}}, err
}

func (u djangoUploaders) read(key string) (string, error) {
	return send(http.MethodGet, u.url+"/sites/"+key+"/uploads", "")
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
