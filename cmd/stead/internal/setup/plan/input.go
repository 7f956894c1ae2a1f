package plan

import (
	"slices"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// Package is what a machine installs.
type Package struct {
	Name, Digest string
	IsDeb        bool
	Content      []byte
	Build        Build // zero unless it would replace another one
}

// Input is all that a plan follows from.
type Input struct {
	*Layout
	Packages      map[string]Package // by machine
	Leaving       []spec.Machine     // were applied once, and are no longer in the file
	Facts         map[string]*Facts  // by machine; nil for one that is leaving and gone. Make changes them
	Cluster       *Cluster           // nil if no member responds
	WasFounded    bool
	ClusterID     api.ClusterID               // at the last apply; empty: any
	Rebuilds      bool                        // found a cluster in place of a lost one
	Recovers      bool                        // give up machines that the cluster cannot do without
	Renews        bool                        // renew all certificates
	FormerMembers []spec.Machine              // at the last apply
	Applied       Settings                    // empty if there is no record of them
	Modified      func(file string) time.Time // when a file beside stead.toml was written
	IsClone       bool                        // the directory is not the founder's, so its secrets may be incomplete
	Person        string                      // who applies
	DrainTimeout  time.Duration               // for the rooms of a node to end before it restarts; 0: it is not drained
	Now           time.Time
}

func (in *Input) all() []spec.Machine { return slices.Concat(in.Machines, in.Leaving) }

func filter(machines []spec.Machine, keep func(name string) bool) []spec.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m spec.Machine) bool { return !keep(m.Name) })
}

// chooseMembers keeps the members where they are, and adds others in the order of the file.
func (in *Input) chooseMembers() []spec.Machine {
	members := filter(in.Machines, func(name string) bool { return in.Facts[name].HasMember() })
	for _, m := range in.Machines {
		if len(members) < len(in.Founders()) && !spec.Includes(members, m.Name) {
			members = append(members, m)
		}
	}
	return members
}

func (in *Input) memberServes(name string) bool {
	return in.Cluster.isAlive(name) && in.Facts[name].has("active", controlUnit) && !in.hasMoved(name)
}

func (in *Input) hasMoved(name string) bool {
	return slices.ContainsFunc(in.Machines, func(m spec.Machine) bool { return m.Name == name && in.Facts[name].hasMoved(m) })
}

// nodeServes does not count a node that still sends heartbeats from a machine with another address.
func (in *Input) nodeServes(name string) bool {
	m := in.Machines[slices.IndexFunc(in.Machines, func(m spec.Machine) bool { return m.Name == name })]
	return in.Cluster.isUp(name) && in.Facts[name].has("active", in.nodeUnit(m)) && in.Cluster.node(name).Address == m.At(in.nodePort())
}

// hasLostNode reports whether a node is down and will not return: its machine is leaving the service, or was installed again.
func (in *Input) hasLostNode(name string) bool {
	return !in.IsStatic() && in.Cluster.node(name) != nil && !in.Cluster.isUp(name) && (!in.runsOn(name) || !in.hasNode(name))
}

// hasNode reports whether a machine has the data of the service's node.
func (in *Input) hasNode(name string) bool { return in.Facts[name].hasNode(instance(in.Name, name)) }

func (in *Input) survivors() []spec.Machine { return filter(in.all(), in.hasNode) }

// holders returns the machines with the data of any service's node.
func (in *Input) holders() []spec.Machine {
	services := in.services()
	return filter(in.all(), func(name string) bool {
		return slices.ContainsFunc(services, func(service *Input) bool { return service.hasNode(name) })
	})
}

// departing returns the machines that are to have no node of the service.
func (in *Input) departing() []spec.Machine {
	return filter(in.all(), func(name string) bool { return !in.runsOn(name) })
}

// lacksMajority reports whether too few machines have a member to elect a leader.
func (in *Input) lacksMajority(started []spec.Machine) bool {
	return 2*len(started) <= len(in.FormerMembers)
}
