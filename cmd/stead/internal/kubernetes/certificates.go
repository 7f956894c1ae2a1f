package kubernetes

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/internal/pki"
)

// Names in certificates.
const (
	operatorName = "kubectl"    // of commands that people run with kubectl exec
	readerName   = "prometheus" // reads the metrics of all processes
)

// Release describes the certificates of a release of the chart.
type Release struct {
	Name    string // begins the names of its objects
	Labels  map[string]string
	Members int
	Nodes   int
	// Service is empty, unless the release only adds this service to the cluster of the release whose Name is Cluster.
	Service, Cluster string
}

// component is a part of the release whose pods share a Secret.
type component struct {
	secret string
	needed []pki.Request
}

func (r Release) components() []component {
	var nodes []pki.Request
	for i := range r.Nodes {
		nodes = append(nodes, pki.Request{Role: transport.RoleNode, Name: fmt.Sprintf("%s-node-%d", r.Name, i), Service: r.Service})
	}
	if r.Service != "" { // the operator adds the service, and no node's pod has its key
		return []component{{r.Name + "-node-tls", nodes}, {r.Name + "-operator-tls", []pki.Request{{Role: transport.RoleOperator, Name: r.Name}}}}
	}
	control := []pki.Request{{Role: transport.RoleOperator, Name: operatorName}}
	for i := range r.Members {
		control = append(control, pki.Request{Role: transport.RoleMember, Name: fmt.Sprintf("%s-control-%d", r.Name, i)})
	}
	return []component{
		{r.Name + "-control-tls", control},
		{r.Name + "-node-tls", nodes},
		{r.Name + "-proxy-tls", []pki.Request{{Role: transport.RoleProxy, Name: transport.AnyName}}},
		{r.Name + "-reader-tls", []pki.Request{{Role: transport.RoleReader, Name: readerName}}},
	}
}

// IssueCertificates creates a CA for the release, if there is none, and the certificates that are missing or expire soon. It returns
// how many it has created.
func (a *API) IssueCertificates(ctx context.Context, release Release, now time.Time) (issued int, err error) {
	dir, err := os.MkdirTemp("", "stead-pki-")
	if err != nil {
		return 0, fmt.Errorf("cannot make a directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := a.openAuthority(ctx, release, dir, now); err != nil {
		return 0, err
	}
	for _, component := range release.components() {
		added, err := a.renew(ctx, release, component, dir, now)
		if err != nil {
			return issued, err
		}
		issued += added
	}
	return issued, nil
}

// openAuthority writes the release's CA to a directory. The first call creates it, except for an added service.
func (a *API) openAuthority(ctx context.Context, release Release, dir string, now time.Time) error {
	name := cmp.Or(release.Cluster, release.Name) + "-ca"
	files, err := a.readSecret(ctx, name)
	if errors.Is(err, ErrNotFound) && release.Cluster != "" {
		return fmt.Errorf("%w: addTo.release must name a release in this namespace, and the values of tls must be that release's", err)
	}
	if errors.Is(err, ErrNotFound) {
		created := filepath.Join(dir, "new")
		if err := pki.Init(created, "Stead "+release.Name, pki.DaysCADefault, now); err != nil {
			return err
		}
		if files, err = readFiles(created, pki.CAName, pki.CAKeyName); err != nil {
			return err
		}
		err = a.createSecret(ctx, name, release.Labels, files)
		if errors.Is(err, ErrExists) { // another job was faster
			files, err = a.readSecret(ctx, name)
		}
	}
	if err != nil {
		return err
	}
	for _, file := range []string{pki.CAName, pki.CAKeyName} {
		if err := os.WriteFile(filepath.Join(dir, file), files[file], 0o600); err != nil {
			return fmt.Errorf("cannot write the CA: %w", err)
		}
	}
	return nil
}

// renew issues the certificates that a component's Secret lacks, and those that expire soon.
func (a *API) renew(ctx context.Context, release Release, c component, dir string, now time.Time) (issued int, err error) {
	present, err := a.readSecret(ctx, c.secret)
	exists := !errors.Is(err, ErrNotFound)
	if err != nil && exists {
		return 0, err
	}
	files := make(map[string][]byte)
	for _, request := range c.needed {
		name := pki.Request{Role: request.Role, Name: request.Name}.FileName() // the names in a Secret cannot have the @ before a service
		if isFresh(present[name+".pem"], request, now) {
			continue
		}
		request.Days = pki.DaysLeafDefault
		if files[name+".pem"], files[name+pki.KeySuffix], err = pki.IssuePEM(dir, request, now); err != nil {
			return 0, err
		}
		issued++
	}
	if issued == 0 {
		return 0, nil
	}
	if exists {
		return issued, a.addToSecret(ctx, c.secret, files)
	}
	authority, err := readFiles(dir, pki.CAName)
	if err != nil {
		return 0, err
	}
	files[pki.CAName] = authority[pki.CAName]
	return issued, a.createSecret(ctx, c.secret, release.Labels, files)
}

// isFresh reports whether a certificate fits a request, and is valid for another third of its time.
func isFresh(file []byte, request pki.Request, now time.Time) bool {
	block, _ := pem.Decode(file)
	if block == nil {
		return false
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return false
	}
	identity, _ := transport.CertificateIdentity(certificate)
	return identity == request.Identity() && certificate.NotAfter.Sub(now) > certificate.NotAfter.Sub(certificate.NotBefore)/3
}

func readFiles(dir string, names ...string) (map[string][]byte, error) {
	files := make(map[string][]byte)
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, fmt.Errorf("cannot read a certificate: %w", err)
		}
		files[name] = content
	}
	return files, nil
}
