package plan

import (
	"hash/crc32"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// What a service has on a machine follows from its own name and settings alone, so other services can come and go.

// servicesDir has a directory for each added service, which only root and the service's user can read. machine.sh has the same path.
const servicesDir = "/etc/stead/services/"

// Added services have their ports from portsFirst on, below those of Kubernetes' nodes and the ephemeral ones. Installed clusters depend on
// these numbers.
const (
	portsFirst      = 20000
	portsPerService = 4
	portBlocks      = 2500
)

// userLengthMax is the longest name that systemd accepts for a user.
const userLengthMax = 31

// WithAdded returns the layouts of all services, beginning with the first.
func (l *Layout) WithAdded() []*Layout { return append([]*Layout{l}, l.Layouts...) }

// bare returns the layouts of all services without their secrets and files.
func bare(s *spec.Spec) (layouts []*Layout) {
	for _, service := range s.Services() {
		layouts = append(layouts, &Layout{Spec: service})
	}
	return layouts
}

func (l *Layout) runsOn(machine string) bool { return spec.Includes(l.NodeMachines(), machine) }

// instance returns the name of the node's unit after the @. The node's id is the machine's name in every service.
func instance(service, machine string) string {
	if service == "" {
		return machine
	}
	return service + "-" + machine
}

func (l *Layout) nodeUnit(m spec.Machine) string {
	if !l.HasSidecar() {
		return "stead-node@" + instance(l.Name, m.Name)
	}
	return "stead-program@" + instance(l.Name, m.Name)
}

// User returns the user and group of the service's nodes. No service has an underscore in its name, so none gets the group stead-keys.
func (l *Layout) User() string {
	const digestLength = 8
	user := "stead_" + l.Name
	switch {
	case !l.IsAdded():
		return "stead"
	case len(user) > userLengthMax:
		return user[:userLengthMax-digestLength-1] + "_" + Digest([]byte(l.Name))[:digestLength]
	}
	return user
}

// Directory returns that of an added service's settings and keys.
func (l *Layout) Directory() string { return servicesDir + l.Name }

// Path returns where the service has a file that the first service has in /etc/stead.
func (l *Layout) Path(first string) string {
	if !l.IsAdded() {
		return first
	}
	return l.Directory() + strings.TrimPrefix(first, "/etc/stead")
}

// CopyPath returns where the machines have the file that a setting names.
func (l *Layout) CopyPath(section, setting string) string {
	switch {
	case l.IsAdded():
		return l.Directory() + "/" + section + "-" + setting
	case section == spec.Node:
		return copiesDir + "/" + section + "-" + setting
	}
	return privateDir + "/" + section + "-" + setting
}

// SecretName returns the service's name for a file that the first service has in stead-secrets.
func (l *Layout) SecretName(first string) string { return strings.TrimPrefix(l.Name+"."+first, ".") }

// VariablesFile returns the file beside stead.toml that has the service's variables.
func (l *Layout) VariablesFile() string { return secretsDir + l.SecretName("service.env") }

// nodePort returns the first of the service's ports.
func (l *Layout) nodePort() int {
	switch own := l.Sections[spec.Service]; {
	case !l.IsAdded():
		return PortNode
	case own.Has("port"):
		return own.Number("port")
	}
	return portsFirst + portsPerService*int(crc32.ChecksumIEEE([]byte(l.Name))%portBlocks)
}

// RecoveryDir returns the directory in which a machine keeps the record of a service's recovery.
func RecoveryDir(service string) string { return strings.TrimSuffix(SnapshotsDir+"/"+service, "/") }
