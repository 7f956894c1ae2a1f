//go:build linux

package compat

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// deployedSeen is what clients saw of the releases, settings and hosts of a cluster.
type deployedSeen struct {
	Programs    []any
	Settings    map[string]object // by key
	Domains     []any
	Certificate string // of certifiedHost, in PEM
}

// The hosts of the keys "pro" and "fixed". A wildcard covers the second.
const (
	certifiedHost = "shop.example.com"
	plainHost     = "www.fixed.example.com"
)

// TestRolloutContinues promotes the recorded canary, and gives it to a new key.
func TestRolloutContinues(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level12Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		s.startAll()
		s.stead("programs", "promote", "notes")
		for key := range s.want.Deployed.Settings {
			want := strings.Replace(s.want.Lines[key], "third STEAD_RELEASE=3", "fourth STEAD_RELEASE=4", 1) // "fixed" stays at the first
			wait.For(t, "the release of "+key, func() bool { return string(s.request("GET", "/"+key+"/lines", "")) == want })
		}
		s.stead("keys", "create", "new", "--program", "notes", "--release", "1")
		if got := string(s.request("GET", "/new/lines", "")); !strings.HasPrefix(got, "new first STEAD_RELEASE=1 GREETING=hello") {
			t.Errorf("a new key: %s", got)
		}
	})
}

// TestRebuildWithReleases has new machines take the releases, settings and hosts from the recorded archive.
func TestRebuildWithReleases(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level12Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		s.rebuild()
		s.compare("after a rebuild")
		erased, _ := get(t, s.control.address, "/v1/keys/erased")["keys"].([]any)
		same(t, "the number of erased keys", 1, len(erased))
	})
}

// TestSavedHosts starts a proxy without a control plane. It has the certificate from its own directory.
func TestSavedHosts(t *testing.T) {
	t.Parallel()
	forReleases(t, tier.Size(shortReleases, releasesFrom(level12Release)), "deployed-stopped", func(t *testing.T, s *sidecars) {
		s.control.address = cluster.FreeAddress(t)
		s.startProxy(filepath.Join(s.dir, "p1"))
		conn, err := tls.Dial("tcp", s.https, s.tlsConfig())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	})
}

// compareDeployed checks the releases, the settings of keys, and the hosts.
func (s *sidecars) compareDeployed(when string) {
	s.t.Helper()
	want, control := s.want.Deployed, s.control.address
	same(s.t, when+", programs", want.Programs, get(s.t, control, "/v1/programs")["programs"])
	same(s.t, when+", domains", want.Domains, get(s.t, control, "/v1/domains")["domains"])
	for key, settings := range want.Settings {
		same(s.t, when+", settings of "+key, settings, s.settingsOf(key))
	}
	same(s.t, when+", "+certifiedHost, s.want.Lines["pro"], s.visit("https://"+s.https, certifiedHost))
	same(s.t, when+", "+plainHost, s.want.Lines["fixed"], s.visit("http://"+s.proxy.address, plainHost))
}

// settingsOf returns the settings of a key. It waits while the slot moves.
func (s *sidecars) settingsOf(key string) any {
	s.t.Helper()
	var process object
	wait.For(s.t, "the primary of "+key, func() (responds bool) {
		process, responds = get(s.t, s.control.address, "/v1/keys/show?key="+key)["process"].(object)
		return responds
	})
	return process["settings"]
}

// visit returns the page of a host. The request has no key in its path. It waits while the proxy lacks the hosts, or a slot moves.
func (s *sidecars) visit(proxy, host string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), "GET", proxy, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Host = host
	client := http.Client{Timeout: cluster.Timeout, Transport: &http.Transport{TLSClientConfig: s.tlsConfig(), DisableKeepAlives: true}}
	var body []byte
	wait.For(s.t, "the page of "+host, func() bool {
		got, err := client.Do(request)
		if err != nil {
			return false
		}
		defer got.Body.Close()
		body, err = io.ReadAll(got.Body)
		return err == nil && got.StatusCode == http.StatusOK
	})
	return string(body)
}

// tlsConfig trusts only the recorded certificate, at the time of the recording.
func (s *sidecars) tlsConfig() *tls.Config {
	block, _ := pem.Decode([]byte(s.want.Deployed.Certificate))
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		s.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	return &tls.Config{ServerName: certifiedHost, RootCAs: roots, Time: func() time.Time { return certificate.NotBefore }}
}
