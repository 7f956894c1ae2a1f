//go:build bench && linux

package bench

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/testkit/authority"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/wait"
)

var (
	domainsBefore = flag.String("domains-before", "6ef90dd", "commit of a build without listed hosts")
	domainsRounds = flag.Int("domains-rounds", 15, "rounds of requests")
)

// TestDomains fills the table of hosts. It measures a proxy's start without the control plane, its memory, and in turns its CPU per request.
// The certificates have about 1 kB, and share a chain of 2 kB.
func TestDomains(t *testing.T) {
	seal := filepath.Join(t.TempDir(), "seal")
	if err := os.WriteFile(seal, bytes.Repeat([]byte("5e"), 32), 0o600); err != nil {
		t.Fatal(err)
	}
	before, at := cluster.BinaryOf(t, *domainsBefore), startBackends(t, backendCount)
	c := cluster.Start(t, cluster.Options{RealTimers: true, Members: 1, ControlArgs: []string{"--plan-delay", "100ms", "--keys", "header:" + benchKeyHeader, "--seal-key", seal}})
	for i, address := range at.plain {
		c.Static(fmt.Sprint("b", i), address)
	}
	all, https := []running{{name: *domainsBefore}, {name: "no hosts"}, {name: "10,000 hosts"}}, cluster.FreeAddress(t)
	full := &all[2]
	full.process, full.address = startSteadProxy(t, c, cluster.Binary(t), "--https-listen", https, "--seal-key", seal, "--data-dir", t.TempDir())
	roots := fillHosts(t, c)

	c.Members[0].Stop()
	full.process.Stop()
	began := time.Now()
	full.process.Start()
	wait.NoError(t, func() error {
		conn, err := tls.Dial("tcp", https, &tls.Config{ServerName: "shop.customer-1.test", RootCAs: roots})
		if err != nil {
			return err
		}
		return conn.Close()
	})
	fmt.Printf("first handshake after a start without the control plane: %.2f s\n", time.Since(began).Seconds())
	c.Members[0].Start()
	all[0].process, all[0].address, _ = startStead(t, before, at.plain)
	all[1].process, all[1].address, _ = startStead(t, cluster.Binary(t), at.plain)
	compareWithFirst(t, all)
}

// fillHosts lists as many hosts as it can, among them that of the load. It returns what verifies the first.
func fillHosts(t *testing.T, c *cluster.Cluster) *x509.CertPool {
	if _, err := c.Client.AddDomain(t.Context(), api.DomainAdd{Host: "bench.example"}); err != nil {
		t.Fatal(err)
	}
	padding := slices.Repeat([]string{strings.Repeat("p", 55) + ".test"}, 28)
	chain, _ := authority.SelfSigned(t, time.Hour, padding...)
	roots, began := x509.NewCertPool(), time.Now()
	var adding errgroup.Group
	adding.SetLimit(200)
	for i := 1; i < api.DomainsMax; i++ {
		host := fmt.Sprintf("shop.customer-%d.test", i)
		certificate, key := authority.SelfSigned(t, 2000*time.Hour, append([]string{host}, padding[:11]...)...)
		if i == 1 {
			roots.AppendCertsFromPEM(certificate)
		} else if i%1000 == 0 {
			fmt.Fprintln(os.Stderr, i, "hosts")
		}
		adding.Go(func() error {
			_, err := c.Client.AddDomain(t.Context(), api.DomainAdd{Host: host, Key: fmt.Sprint(i), Certificate: string(certificate) + string(chain), PrivateKey: string(key)})
			return err
		})
	}
	if err := adding.Wait(); err != nil {
		t.Fatal(err)
	}
	_, err := c.Client.AddDomain(t.Context(), api.DomainAdd{Host: "one-more.test"})
	if api.CodeOf(err) != api.CodeTooManyHosts {
		t.Fatalf("one more host: %v", err)
	}
	fmt.Printf("adding them took %.0f s; then: %v\n", time.Since(began).Seconds(), err)
	return roots
}

func compareWithFirst(t *testing.T, all []running) {
	results := newResults(all, headline)
	for round := range *domainsRounds {
		for turn := range all {
			i := (turn + round) % len(all)
			awaitResponses(t, all[i].name, all[i].address)
			results[i].add(runLoad(t, headline.spec(all[i])))
		}
	}
	var table figures
	table.add("proxy", "resident MiB", "CPU µs/request", "errors", "ratio")
	for i, got := range results {
		table.add(got.Proxy, residentOf(t, all[i].process.PID()), fmt.Sprintf("%.1f", median(got.cpus)), got.Errors, fmt.Sprintf("%.2f", medianRatio(got.cpus, results[0].cpus)))
	}
	table.print(fmt.Sprintf("%s, medians of %d rounds", headline, *domainsRounds))
}
