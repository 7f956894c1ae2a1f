package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/pki"
)

// TLSFlags are the TLS flags of all commands that connect or listen.
type TLSFlags struct {
	Files transport.Files
	Dir   string // has the files as `stead pki issue` names them; used if files is empty
}

// Add adds the flags to a set.
func (f *TLSFlags) Add(flags *pflag.FlagSet) {
	flags.StringVar(&f.Files.Cert, "tls-cert", "", "PEM `file` with the certificate of this process; the files are reloaded when they change")
	flags.StringVar(&f.Files.Key, "tls-key", "", "PEM `file` with the key of --tls-cert")
	flags.StringVar(&f.Files.CA, "tls-ca", "", "PEM `file` with the certificate of the cluster's CA")
	flags.StringVar(&f.Dir, "tls-dir", "", "`directory` with a certificate, its key and the CA, from stead pki issue; --tls-cert, --tls-key and --tls-ca take precedence")
}

// Scheme returns the scheme of the control API's URLs.
func (f *TLSFlags) Scheme() string {
	if f.Files == (transport.Files{}) && f.Dir == "" {
		return "http"
	}
	return "https"
}

// Load reads the files for a command that connects, if the flags are set. The CA is enough.
func (f *TLSFlags) Load(logger *slog.Logger) (*transport.TLS, error) {
	load := func(files transport.Files) (*transport.TLS, error) { return transport.LoadTLS(files, logger) }
	if f.Files != (transport.Files{}) || f.Dir == "" {
		return loadFiles(f.Files, true, load)
	}
	name, err := certificateOfPerson(f.Dir)
	if err != nil {
		return nil, exit.AsUsage(fmt.Errorf("cannot use --tls-dir %s: %w", f.Dir, err))
	}
	return loadFiles(filesIn(f.Dir, name), true, load)
}

// LoadFor reads the files for a process that listens, if the flags are set. Its renewed certificate is in dataDir.
func (f *TLSFlags) LoadFor(process transport.Identity, dataDir string, logger *slog.Logger) (*transport.TLS, error) {
	load := func(files transport.Files) (*transport.TLS, error) {
		return transport.LoadRenewable(files, dataDir, logger)
	}
	if f.Files != (transport.Files{}) || f.Dir == "" {
		return loadFiles(f.Files, false, load)
	}
	own := filesIn(f.Dir, pki.Request{Role: process.Role, Name: process.Name}.FileName())
	shared := filesIn(f.Dir, pki.Request{Role: process.Role, Name: transport.AnyName}.FileName())
	if process.Role == transport.RoleProxy && !IsFile(own.Cert) && IsFile(shared.Cert) {
		own = shared
	}
	ofService := filesIn(f.Dir, pki.Request{Role: process.Role, Name: process.Name, Service: process.Service}.FileName())
	if process.Service != "" && (IsFile(ofService.Cert) || !IsFile(own.Cert)) { // the certificates of the first service need not name it
		own = ofService
	}
	return loadFiles(own, false, load)
}

func loadFiles(files transport.Files, caAlone bool, load func(transport.Files) (*transport.TLS, error)) (*transport.TLS, error) {
	switch {
	case files == (transport.Files{}):
		return nil, nil
	case files.CA == "" || (files.Cert == "") != (files.Key == "") || files.Cert == "" && !caAlone:
		return nil, exit.Usage("--tls-cert, --tls-key and --tls-ca must be used together")
	}
	loaded, err := load(files)
	if err != nil {
		return nil, exit.AsUsage(err)
	}
	return loaded, nil
}

// filesIn returns the paths of a certificate and its key, and of the CA beside them.
func filesIn(dir, name string) transport.Files {
	return transport.Files{
		Cert: filepath.Join(dir, name+".pem"), Key: filepath.Join(dir, name+pki.KeySuffix),
		CA: filepath.Join(dir, pki.CAName),
	}
}

// certificateOfPerson returns the name of the only certificate in a directory that is for a person or program: an operator's, or
// a reader's if there is none.
func certificateOfPerson(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	for _, role := range []transport.Role{transport.RoleOperator, transport.RoleReader} {
		var found []string
		for _, entry := range entries {
			if name, isKey := strings.CutSuffix(entry.Name(), pki.KeySuffix); isKey && strings.HasPrefix(name, string(role)+"-") {
				found = append(found, name)
			}
		}
		if len(found) > 1 {
			return "", fmt.Errorf("it has several certificates: %s; choose one with --tls-cert, --tls-key and --tls-ca", strings.Join(found, ", "))
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}
	return "", errors.New("it has no certificate for you; `stead pki issue operator NAME` makes one")
}
