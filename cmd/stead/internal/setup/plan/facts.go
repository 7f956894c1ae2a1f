package plan

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// Facts are what a machine has said about itself: the lines "NAME VALUE" of the function facts in machine.sh.
type Facts struct {
	lines    map[string][]string
	digests  map[string]string // of files, by path
	contents map[string]string // of a few files, by path
	skew     time.Duration     // how far its clock is at least from this computer's
}

// FactsScript returns the script for a machine whose output ParseFacts reads.
func (l *Layout) FactsScript(m spec.Machine) string {
	script := Call("facts")
	for _, other := range l.Machines {
		for _, port := range []int{PortControl, portRaft, PortNode} {
			script += Call("needs_route", other.Address, strconv.Itoa(port))
		}
	}
	for _, service := range bare(l.Spec) {
		if service.runsOn(m.Name) {
			script += service.needsScript()
		}
		others := filter(service.NodeMachines(), func(name string) bool { return name != m.Name })
		if service.IsAdded() && len(others) > 0 { // all ports of all machines would take thousands of processes
			script += Call("needs_route", others[0].Address, strconv.Itoa(service.nodePort()))
		}
	}
	return script + "wait\n"
}

// needsScript looks for the files that the service's node needs.
func (l *Layout) needsScript() (script string) {
	node := l.Sections[spec.Node]
	if len(l.Command) > 0 && !strings.Contains(l.Command[0], "{") {
		script += Call("needs_program", l.Command[0])
	}
	for _, needed := range slices.Concat(node.Find("shared").Values, node.Find("template").Values) {
		script += Call("needs_path", needed)
	}
	for _, named := range NamedPaths(l.Spec) {
		script += Call("names_path", named)
	}
	return script
}

// ParseFacts reads the output of a script that ran between two times.
func ParseFacts(output string, sent, received time.Time) *Facts {
	f := &Facts{lines: map[string][]string{}, digests: map[string]string{}, contents: ParseContents(output)}
	for line := range strings.Lines(output) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		f.lines[name] = append(f.lines[name], value)
		if digest, file, _ := strings.Cut(value, "  "); name == "file" {
			f.digests[file] = digest
		}
	}
	seconds, _ := strconv.ParseInt(f.get("time"), 10, 64)
	f.skew = max(0, time.Unix(seconds, 0).Sub(received), sent.Sub(time.Unix(seconds+1, 0)))
	return f
}

// ParseContents returns the files that the function contents in machine.sh has printed, by path.
func ParseContents(output string) map[string]string {
	contents := map[string]string{}
	for line := range strings.Lines(output) {
		if words := append(strings.Fields(line), ""); words[0] == "content" && len(words) > 2 {
			content, _ := base64.StdEncoding.DecodeString(words[2])
			contents[words[1]] = string(content)
		}
	}
	return contents
}

// Kept returns the CA, the record or the variables of a machine that belongs to a cluster.
func (f *Facts) Kept(path string) (content string, isKept bool) {
	content, isKept = f.contents[path]
	return content, isKept && f.get("identity") != ""
}

// CanIssue reports whether the machine has an intermediate.
func (f *Facts) CanIssue(m spec.Machine) bool {
	return f != nil && f.digests[TLSDir+"/intermediate-"+m.Name+".pem"] != ""
}

// hasMoved reports whether the machine was set up with another address.
func (f *Facts) hasMoved(m spec.Machine) bool {
	return f.get("identity") != "" && f.get("identity") != identity(m)
}

// stop counts a unit as stopped.
func (f *Facts) stop(unit string) {
	f.lines["active"] = slices.DeleteFunc(f.lines["active"], func(active string) bool { return active == unit })
}

func (f *Facts) get(name string) string      { return strings.Join(f.lines[name], ", ") }
func (f *Facts) has(name, value string) bool { return slices.Contains(f.lines[name], value) }

// Architecture returns the machine's architecture, as Go and Debian call it.
func (f *Facts) Architecture() string {
	return strings.NewReplacer("x86_64", "amd64", "aarch64", "arm64").Replace(f.get("architecture"))
}

// HasMember reports whether a member was ever started on the machine.
func (f *Facts) HasMember() bool { return f != nil && f.has("data", "control") }

func (f *Facts) hasNode(instance string) bool {
	return f != nil && (f.has("data", "node-"+instance) || f.has("data", "program-"+instance))
}

func (f *Facts) hasFile(file File) bool { return f.digests[file.Path] == Digest([]byte(file.Content)) }

// kernelIs reports whether Linux has at least a version.
func (f *Facts) kernelIs(version string) bool { return compareVersions(f.get("kernel"), version) >= 0 }

// compareVersions compares the numbers with which two texts begin, such as 6.12.1. Missing ones count as 0.
func compareVersions(a, b string) int {
	numbers := func(text string) []int {
		n := make([]int, 3)
		_, _ = fmt.Sscanf(text, "%d.%d.%d", &n[0], &n[1], &n[2])
		return n
	}
	return slices.Compare(numbers(a), numbers(b))
}

func (f *Facts) canConfine() bool { return f.kernelIs("6.12") && f.has("has", "landlock") }

// isValidAt reports whether the machine has a file, and if that is a certificate, whether it lasts until a time.
func (f *Facts) isValidAt(file File, at time.Time) bool {
	if strings.HasSuffix(file.Path, "-key.pem") {
		return f.digests[file.Path] != ""
	}
	raw, _ := base64.StdEncoding.DecodeString(f.get(strings.TrimPrefix(file.Path, TLSDir+"/")))
	certificate, err := x509.ParseCertificate(raw)
	return err == nil && certificate.NotAfter.After(at)
}

// Digest returns what sha256sum prints.
func Digest(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// Cluster is what the control plane has said about a service.
type Cluster struct {
	api.Cluster
	NodeList   api.NodeList
	MemberList api.MemberList
	Archive    api.ArchiveStatus
	Added      map[string]*Cluster // the services of the file that the cluster has, by name
}

func (c *Cluster) node(name string) *api.Node {
	for i, node := range c.NodeList.Nodes {
		if string(node.ID) == name {
			return &c.NodeList.Nodes[i]
		}
	}
	return nil
}

func (c *Cluster) member(name string) *api.Member {
	for i, member := range c.MemberList.Members {
		if member.Name == name {
			return &c.MemberList.Members[i]
		}
	}
	return nil
}

func (c *Cluster) isUp(name string) bool {
	return c.node(name) != nil && c.node(name).Status != api.NodeDown
}
func (c *Cluster) isAlive(name string) bool { return c.member(name) != nil && c.member(name).Alive }
func (c *Cluster) votes(name string) bool   { return c.member(name) != nil && c.member(name).Voter }
