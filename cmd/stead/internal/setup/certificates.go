package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/stead-io/stead/api/transport"
	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
	"github.com/stead-io/stead/internal/durable"
	"github.com/stead-io/stead/internal/pki"
)

var (
	// operator is the certificate of the commands that run in the directory.
	operator = pki.Request{Role: transport.RoleOperator, Name: "admin", Days: pki.DaysLeafDefault}
	// visitor is the certificate with which scripts speak to the cluster. A machine has it only during a session.
	visitor = pki.Request{Role: transport.RoleOperator, Name: "setup", Days: 2}
)

// rootOf returns the certificate of root on a machine. The members renew it only while the machine is in the cluster.
func rootOf(machine string) pki.Request {
	return pki.Request{Role: transport.RoleOperator, Name: "root@" + machine, Days: 1}
}

// issuer returns a new key and its certificate, in that order, as files of a directory.
type issuer func(directory string, request pki.Request) ([]plan.File, error)

// Operator returns the files with which commands connect to the cluster.
func (d *Directory) Operator() transport.Files {
	return operatorFiles(d.secret(operator.FileName()), d.secret(pki.CAName))
}

func (d *Directory) operatorLasts(duration time.Duration) bool {
	files := d.Operator()
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	return err == nil && time.Until(pair.Leaf.NotAfter) > duration
}

func (d *Directory) renewOperator(always bool) error {
	if !always && d.operatorLasts(plan.RenewBefore) {
		return nil
	}
	issued, err := d.issue(d.secret(""), operator)
	for _, file := range issued {
		err = cmp.Or(err, durable.WriteFile(file.Path, []byte(file.Content)))
	}
	return err
}

func (d *Directory) hasRootKey() bool {
	_, err := os.Stat(d.secret(pki.CAKeyName))
	return err == nil
}

// issue is the issuer with the root's key.
func (d *Directory) issue(directory string, request pki.Request) ([]plan.File, error) {
	certificate, key, err := pki.IssuePEM(d.secret(""), request, time.Now())
	return filesOf(directory, request, string(certificate), string(key)), err
}

func filesOf(directory string, request pki.Request, certificate, key string) []plan.File {
	name := directory + "/" + request.FileName()
	return []plan.File{{Path: name + pki.KeySuffix, Content: key}, {Path: name + ".pem", Content: certificate}}
}

// chooseIssuer returns the root if its key is here, and otherwise the intermediate of a member, whose key stays on its machine.
func (s *surveyor) chooseIssuer(ctx context.Context) (issuer, error) {
	if s.dir.hasRootKey() {
		return s.dir.issue, nil
	}
	i := slices.IndexFunc(s.all(), func(m spec.Machine) bool { return s.input.Facts[m.Name].CanIssue(m) })
	if i < 0 {
		return nil, fmt.Errorf("no machine can issue certificates, so this needs %s: restore it from your copy, or ask who has it", s.dir.secret(pki.CAKeyName))
	}
	return func(directory string, request pki.Request) ([]plan.File, error) {
		words := []string{"issue", string(request.Role), request.Name, "--days=" + strconv.Itoa(request.Days)}
		if request.Service != "" {
			words = append(words, "--service="+request.Service)
		}
		for _, host := range request.Hosts {
			words = append(words, "--host="+host)
		}
		output, err := s.fleet.run(ctx, s.all()[i].Name, plan.Call(words...), nil)
		if err != nil {
			return nil, fmt.Errorf("%s cannot issue a certificate, so this needs %s: %s", s.all()[i].Name, SecretsDir, gist(err))
		}
		issued, name := plan.ParseContents(output), "issued/"+request.FileName()
		return filesOf(directory, request, issued[name+".pem"], issued[name+pki.KeySuffix]), nil
	}, nil
}

// certify gives a layout new certificates for machines. Only the root signs intermediates.
func (d *Directory) certify(l *plan.Layout, machines []spec.Machine, issue issuer) error {
	roles := []transport.Role{transport.RoleMember, transport.RoleNode, transport.RoleProxy}
	if d.hasRootKey() && plan.AllowsIntermediates(l.CA) {
		roles = append(roles, pki.RoleIntermediate)
	}
	l.Certificates = map[string][]plan.File{}
	for _, m := range machines {
		for _, role := range roles {
			request := pki.Request{Role: role, Name: m.Name, Days: pki.DaysLeafDefault}
			if role != pki.RoleIntermediate {
				request.Hosts = []string{m.Address}
			}
			files, err := issue(plan.TLSDir, request)
			if err != nil {
				return err
			}
			l.Certificates[m.Name] = append(l.Certificates[m.Name], files...)
		}
	}
	return nil
}

// certifyAdded gives the layout of each added service the certificates that its machines need.
func certifyAdded(l *plan.Layout, issue issuer, needs func(*plan.Layout, spec.Machine) bool) error {
	for _, service := range l.Layouts {
		service.Certificates = map[string][]plan.File{}
		for _, m := range service.NodeMachines() {
			if !needs(service, m) {
				continue
			}
			request := pki.Request{Role: transport.RoleNode, Name: m.Name, Service: service.Name, Hosts: []string{m.Address}, Days: pki.DaysLeafDefault}
			files, err := issue(service.Directory(), request)
			if err != nil {
				return err
			}
			files[0].Path, files[1].Path = service.NodeCertificate()+pki.KeySuffix, service.NodeCertificate()+".pem"
			service.Certificates[m.Name] = files
		}
	}
	return nil
}

// handOutCertificates issues those of the machines and their roots, and gives each session the visitor's.
func (s *surveyor) handOutCertificates(ctx context.Context) error {
	issue, err := s.chooseIssuer(ctx)
	if err == nil {
		err = cmp.Or(s.dir.certify(s.input.Layout, s.all(), issue), certifyAdded(s.input.Layout, issue, s.input.LacksCertificate))
	}
	if err != nil {
		return err
	}
	visiting, err := issue(".", visitor)
	if err != nil {
		return err
	}
	script := plan.Put(append(visiting, plan.File{Path: "./" + pki.CAName, Content: s.input.CA})) + "chmod 600 ./*.pem\n"
	for name := range s.fleet.sessions {
		files, err := issue(plan.RootDir, rootOf(name))
		if err == nil {
			_, err = s.fleet.run(ctx, name, script, nil)
		}
		if err != nil {
			return err
		}
		s.input.Certificates[name] = append(s.input.Certificates[name], files...)
	}
	return nil
}

// updateCA makes the root permit intermediates, which those of earlier releases do not. If a colleague has done that, it takes that version.
func (s *surveyor) updateCA() error {
	path := s.dir.secret(pki.CAName)
	for _, m := range s.dir.Machines {
		kept, _ := s.input.Facts[m.Name].Kept(plan.CAPath)
		if kept != s.input.CA && plan.AllowsIntermediates(kept) && plan.IsSameCA(kept, s.input.CA) {
			if s.input.CA = kept; !s.dir.hasRootKey() {
				return nil
			}
			return durable.WriteFile(path, []byte(kept))
		}
	}
	if s.options.DryRun || !s.dir.hasRootKey() {
		return nil
	}
	if replaced, err := pki.AllowIntermediates(s.dir.secret("")); err != nil || !replaced {
		return err
	}
	return s.dir.readSecret(pki.CAName, &s.input.CA)
}
