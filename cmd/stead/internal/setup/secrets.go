package setup

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/stead-io/stead/api/durable"
	"github.com/stead-io/stead/api/textfile"
	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/cmd/stead/pki"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/secrets"
)

// operator is the certificate of the commands that run in the directory.
var operator = pki.Request{Role: transport.RoleOperator, Name: "admin", Days: pki.DaysLeafDefault}

// Init writes stead.toml and new secrets to a directory. given has further files for SecretsDir. It overwrites nothing.
func Init(path string, s *spec.Spec, given map[string]string) error {
	d, text := &Directory{Spec: s, path: path}, s.Format()
	if len(text) > spec.SizeMax {
		return fmt.Errorf("%s would have more than %d bytes", spec.FileName, spec.SizeMax)
	}
	for _, name := range []string{spec.FileName, SecretsDir} {
		if _, err := os.Lstat(d.Path(name)); err == nil {
			return fmt.Errorf("%s exists, and a cluster may need it: edit %s, or use another directory", d.Path(name), spec.FileName)
		}
	}
	if err := os.Mkdir(d.secret(""), 0o700); err != nil {
		return err
	}
	err := d.makeSecrets(given)
	if err == nil {
		err = durable.WriteFile(d.Path(spec.FileName), text)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(d.secret(""))) // this call has made them, and nothing uses them
	}
	return nil
}

func (d *Directory) makeSecrets(given map[string]string) error {
	if err := durable.WriteFile(d.secret(".gitignore"), []byte("*\n")); err != nil {
		return err
	}
	files := map[string]string{sealKeyName: fmt.Sprintf("%x\n", secrets.New())}
	maps.Copy(files, given)
	for name, content := range files {
		if err := durable.WriteFile(d.secret(name), []byte(content)); err != nil {
			return err
		}
	}
	if _, err := archive.CreateKey(d.secret(archiveKeyName)); err != nil {
		return err
	}
	if err := pki.Init(d.secret(""), "stead", pki.DaysCADefault, time.Now()); err != nil {
		return err
	}
	return d.renewOperator(true)
}

// SecretFiles returns the files in the SecretsDir of a directory, or of a stead.toml, except the one that is meant for the service.
func SecretFiles(path string) (files []string) {
	d := newDirectory(path)
	entries, _ := os.ReadDir(d.secret("")) // there may be none
	for _, entry := range entries {
		if entry.Name() != VariablesName {
			files = append(files, d.secret(entry.Name()))
		}
	}
	return files
}

// Operator returns the files with which commands connect to the cluster.
func (d *Directory) Operator() transport.Files {
	name := d.secret(operator.FileName())
	return transport.Files{Cert: name + ".pem", Key: name + pki.KeySuffix, CA: d.secret(pki.CAName)}
}

func (d *Directory) renewOperator(always bool) error {
	files := d.Operator()
	if pair, err := tls.LoadX509KeyPair(files.Cert, files.Key); !always && err == nil && time.Until(pair.Leaf.NotAfter) > plan.RenewBefore {
		return nil
	}
	issued, err := d.issue(d.secret(""), operator)
	for _, file := range issued {
		err = cmp.Or(err, durable.WriteFile(file.Path, []byte(file.Content)))
	}
	return err
}

// issue returns a new key and its certificate, in that order, as files of a directory.
func (d *Directory) issue(directory string, request pki.Request) ([]plan.File, error) {
	certificate, key, err := pki.IssuePEM(d.secret(""), request, time.Now())
	if err != nil {
		return nil, err
	}
	name := directory + "/" + request.FileName()
	return []plan.File{{Path: name + pki.KeySuffix, Content: string(key)}, {Path: name + ".pem", Content: string(certificate)}}, nil
}

// layout reads the secrets and the files that settings name, and issues certificates for machines. It never makes a secret again:
// the cluster could not use it.
func (d *Directory) layout(machines []spec.Machine) (*plan.Layout, error) {
	l := &plan.Layout{Spec: d.Spec, Copies: map[string]string{}, Certificates: map[string][]plan.File{}}
	err := cmp.Or(d.readSecret(pki.CAName, &l.CA), d.readSecret(sealKeyName, &l.SealKey))
	if len(d.Sections[spec.Archive]) > 0 {
		err = cmp.Or(err, d.readSecret(archiveKeyName, &l.ArchiveKey))
	}
	if err != nil {
		return nil, fmt.Errorf("%w; restore %s from your copy, or see docs/operating/security.md", err, SecretsDir)
	}
	if err := cmp.Or(d.readVariables(l), d.readCopies(l)); err != nil {
		return nil, err
	}
	for _, m := range machines {
		for _, role := range []transport.Role{transport.RoleMember, transport.RoleNode, transport.RoleProxy} {
			files, err := d.issue(plan.TLSDir, pki.Request{Role: role, Name: m.Name, Hosts: []string{m.Address}, Days: pki.DaysLeafDefault})
			if err != nil {
				return nil, err
			}
			l.Certificates[m.Name] = append(l.Certificates[m.Name], files...)
		}
	}
	return l, nil
}

func (d *Directory) readSecret(name string, text *string) error {
	content, err := ReadFile(d.secret(name), FileSizeMax)
	if err == nil {
		content, err = textfile.Decode(content)
	}
	if *text = string(content); err != nil {
		return fmt.Errorf("cannot read the secret %s: %w", name, err)
	}
	return nil
}

func (d *Directory) readVariables(l *plan.Layout) error {
	if err := d.readSecret(VariablesName, &l.Variables); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	passed := d.Sections[spec.Node].Find("env")
	for _, name := range passed.Values {
		if !strings.Contains(name, "=") && !strings.Contains("\n"+l.Variables, "\n"+name+"=") {
			return spec.Mistake(passed.Line, "env: %s has no line %s=VALUE", d.secret(VariablesName), name)
		}
	}
	return nil
}

func (d *Directory) readCopies(l *plan.Layout) error {
	for _, section := range d.Sections {
		for _, setting := range section {
			if !setting.IsCopied {
				continue
			}
			content, err := ReadFile(d.Path(setting.Values[0]), FileSizeMax)
			if err != nil {
				return spec.Mistake(setting.Line, "%s: %w", setting.Name, err)
			}
			l.Copies[setting.Values[0]] = string(content)
		}
	}
	return nil
}
