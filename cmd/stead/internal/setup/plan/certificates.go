package plan

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"path"
	"slices"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// IsSameCA reports whether two PEM files begin with certificates for the same key.
func IsSameCA(a, b string) bool {
	first, second := firstCertificate(a), firstCertificate(b)
	return first != nil && second != nil && bytes.Equal(first.RawSubjectPublicKeyInfo, second.RawSubjectPublicKeyInfo)
}

// AllowsIntermediates reports whether the root in a PEM file does.
func AllowsIntermediates(ca string) bool {
	root := firstCertificate(ca)
	return root != nil && !root.MaxPathLenZero
}

func firstCertificate(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	certificate, _ := x509.ParseCertificate(block.Bytes)
	return certificate
}

// updateCA gives all machines a root that permits intermediates before any gets one, because each must accept what that signs.
func (i *installer) updateCA() {
	for _, m := range i.in.all() {
		if f := i.in.Facts[m.Name]; f != nil && f.digests[CAPath] != "" {
			if files := f.write([]File{{Path: CAPath, Content: i.in.CA}}); len(files) > 0 {
				i.plan.add(m, "write the CA's certificate, which now permits intermediates", Put(files))
				i.plan.note("give the new stead-secrets/ca.pem to all who have a copy, such as Prometheus: the old one refuses renewed certificates")
			}
		}
	}
}

// renewCertificates renews those of machines that are set up. Processes read them again by themselves.
func (i *installer) renewCertificates() {
	for _, m := range i.in.all() {
		if f := i.in.Facts[m.Name]; f != nil && f.get("identity") != "" {
			i.certify(m)
		}
	}
}

// LacksCertificate reports whether a machine needs a new certificate for the node of an added service.
func (in *Input) LacksCertificate(service *Layout, m spec.Machine) bool {
	f, name, end := in.Facts[m.Name], service.NodeCertificate(), in.Now.Add(RenewBefore)
	isValid := f.isValidAt(File{Path: name + ".pem"}, end) && f.isValidAt(File{Path: name + "-key.pem"}, end)
	isOfOtherCA := !f.hasFile(File{Path: service.Directory() + "/ca.pem", Content: service.CA})
	return !isValid || isOfOtherCA || in.Renews || f.hasMoved(m) || f.has("pending", certificateMark(service))
}

func certificateMark(service *Layout) string { return "certificates-" + service.Name }

// certifyNodes gives the nodes of an added service the certificates that they lack.
func (p *planner) certifyNodes() {
	for _, m := range p.in.NodeMachines() {
		if files := p.in.Facts[m.Name].write(p.in.Certificates[m.Name]); len(files) > 0 {
			p.plan.add(m, "write the node's certificate", Call("mark", certificateMark(p.in.Layout))+Put(files)+Call("unmark", certificateMark(p.in.Layout)))
		}
	}
}

// certify replaces all of a machine's certificates if those of its processes need it. Otherwise it adds the others where they are missing.
func (i *installer) certify(m spec.Machine) {
	f, fresh := i.in.Facts[m.Name], i.in.Certificates[m.Name]
	if !spec.Includes(i.plan.Members, m.Name) && !f.HasMember() {
		fresh = withoutMember(fresh)
	} else if AllowsIntermediates(i.in.CA) && !f.CanIssue(m) && !slices.ContainsFunc(fresh, isIntermediate) {
		i.plan.note("the member of %s renews no certificates until someone with stead-secrets applies", m.Name)
	}
	ends := func(file File) bool {
		return path.Dir(file.Path) == TLSDir && !isIntermediate(file) && !f.isValidAt(file, i.in.Now.Add(RenewBefore))
	}
	if !i.in.Renews && !f.has("pending", "certificates") && !f.hasMoved(m) && !slices.ContainsFunc(fresh, ends) {
		fresh = slices.DeleteFunc(slices.Clone(fresh), func(file File) bool {
			name := strings.TrimSuffix(strings.TrimSuffix(file.Path, ".pem"), "-key")
			return f.digests[name+".pem"] != "" && f.digests[name+"-key.pem"] != ""
		})
	}
	marks := []string{"mark", "certificates"}
	if f.hasMoved(m) { // the new identity hides that from the next plan
		marks = append(marks, mark(controlUnit, restart))
		f.lines["pending"] = append(f.lines["pending"], marks[2])
	}
	if files := f.write(slices.Concat(i.in.identityFiles(m), fresh)); len(files) > 0 {
		i.plan.add(m, "write new certificates", Call(marks...)+Put(files)+Call("unmark", "certificates"))
	}
}

func isIntermediate(file File) bool { return strings.HasPrefix(path.Base(file.Path), "intermediate-") }

// withoutMember leaves out the certificates with which a machine could take over the cluster for good.
func withoutMember(certificates []File) []File {
	return slices.DeleteFunc(slices.Clone(certificates), func(file File) bool {
		return strings.HasPrefix(path.Base(file.Path), "member-") || isIntermediate(file)
	})
}
