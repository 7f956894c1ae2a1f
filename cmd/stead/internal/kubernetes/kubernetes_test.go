package kubernetes

import (
	"bytes"
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/testkit/kubeapi"
)

func open(t *testing.T, server *kubeapi.Server) *API {
	t.Helper()
	dir := t.TempDir()
	server.WriteAccount(t, dir, "test")
	host, port, _ := net.SplitHostPort(server.Address)
	opened, err := Open(host, port, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(opened.Close)
	return opened
}

// TestIssueCertificates: each job issues only the certificates that are missing or expire soon. Processes can use them.
func TestIssueCertificates(t *testing.T) {
	server := kubeapi.Start(t, "127.0.0.1:0", nil)
	const day = 24 * time.Hour
	cluster, now := open(t, server), time.Now().Add(-260*day)
	issue := func(members, nodes, want int, at time.Time) {
		t.Helper()
		release := Release{Name: "shop", Members: members, Nodes: nodes}
		if issued, err := cluster.IssueCertificates(t.Context(), release, at); err != nil || issued != want {
			t.Errorf("%d members, %d nodes: issued %d, %v", members, nodes, issued, err)
		}
	}
	issue(3, 2, 8, now)
	first := server.Secret("shop-node-tls")
	issue(3, 2, 0, now)
	issue(3, 4, 2, now)
	second := server.Secret("shop-node-tls")
	if len(second) != 9 || !bytes.Equal(first["node-shop-node-0.pem"], second["node-shop-node-0.pem"]) {
		t.Errorf("the Secret has %v", slices.Sorted(maps.Keys(second)))
	}
	issue(3, 4, 0, now.Add(200*day))
	issue(3, 4, 10, now.Add(260*day))
	if bytes.Equal(second["node-shop-node-0.pem"], server.Secret("shop-node-tls")["node-shop-node-0.pem"]) {
		t.Error("an old certificate was not renewed")
	}

	use := func(secret, file string, want transport.Identity) {
		t.Helper()
		dir := t.TempDir()
		for name, content := range server.Secret(secret) {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		path := filepath.Join(dir, file)
		loaded, err := transport.LoadTLS(transport.Files{Cert: path + ".pem", Key: path + "-key.pem", CA: filepath.Join(dir, "ca.pem")}, slog.New(slog.DiscardHandler))
		if err != nil || loaded.Identity() != want {
			t.Errorf("%s: %v", file, err)
		}
	}
	use("shop-control-tls", "member-shop-control-2", transport.Identity{Role: transport.RoleMember, Name: "shop-control-2"})
	use("shop-control-tls", "operator-kubectl", transport.Identity{Role: transport.RoleOperator, Name: "kubectl"})
	use("shop-node-tls", "node-shop-node-3", transport.Identity{Role: transport.RoleNode, Name: "shop-node-3"})
	use("shop-proxy-tls", "proxy", transport.Identity{Role: transport.RoleProxy, Name: "*"})

	clusters := server.Secret("shop-node-tls")
	for _, service := range []string{"earlier", "notes"} { // a release's Secrets outlast it
		added := Release{Name: "notes", Nodes: 2, Service: service, Cluster: "shop"}
		if _, err := cluster.IssueCertificates(t.Context(), added, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	use("notes-node-tls", "node-notes-node-1", transport.Identity{Role: transport.RoleNode, Name: "notes-node-1", Service: "notes"})
	use("notes-operator-tls", "operator-notes", transport.Identity{Role: transport.RoleOperator, Name: "notes"})
	hasSameCA := bytes.Equal(server.Secret("notes-node-tls")["ca.pem"], clusters["ca.pem"])
	if !hasSameCA || server.Secret("notes-ca") != nil || !maps.EqualFunc(clusters, server.Secret("shop-node-tls"), bytes.Equal) {
		t.Error("the added service has a CA of its own, or has changed the cluster's Secret")
	}
}

func TestErrors(t *testing.T) {
	server := kubeapi.Start(t, "127.0.0.1:0", func(_, verb, _, _ string) bool { return verb == "get" })
	cluster := open(t, server)
	if _, err := cluster.StatefulSet(t.Context(), "shop-node"); !errors.Is(err, ErrNotFound) {
		t.Errorf("an unknown StatefulSet: %v", err)
	}
	_, err := cluster.IssueCertificates(t.Context(), Release{Name: "shop"}, time.Now())
	if err == nil || !strings.Contains(err.Error(), "cannot create Secret shop-ca") || !strings.Contains(err.Error(), "test cannot create secrets") {
		t.Errorf("without permission: %v", err)
	}
	_, err = cluster.IssueCertificates(t.Context(), Release{Name: "notes", Service: "notes", Cluster: "shop"}, time.Now())
	if err == nil || !strings.Contains(err.Error(), "addTo.release must name") {
		t.Errorf("without the cluster's CA: %v", err)
	}
	if _, err := Open("", "", t.TempDir()); err == nil || !strings.Contains(err.Error(), "this is no pod") {
		t.Errorf("outside of a pod: %v", err)
	}
}
