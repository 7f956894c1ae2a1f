package plan

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// Snapshots of the control plane, which each machine keeps. A file's name is the cluster's id, and the time in this layout.
const (
	SnapshotsDir   = "/var/lib/stead/snapshots"
	SnapshotSuffix = "-20060102T150405Z.snapshot"
)

const (
	recoverAdvice = "if they are lost for good, run stead setup apply --recover"
	recoveredMark = "stead-control.recovered" // machine.sh has the same name
)

const snapshotUnits = "/etc/systemd/system/stead-snapshot"

var snapshotFiles = []File{
	{Path: snapshotUnits + ".service", Content: notice + "[Unit]\nDescription=Save a snapshot of Stead's control plane\n\n" +
		"[Service]\nType=oneshot\nExecStart=env PATH=" + BinaryPath + " stead setup snapshot\nTimeoutStartSec=120\n"},
	{Path: snapshotUnits + ".timer", Content: notice + "[Timer]\nOnActiveSec=5min\nOnUnitActiveSec=5min\nAccuracySec=10s\n\n[Install]\nWantedBy=timers.target\n"},
}

func (i *installer) keepSnapshots() {
	for _, m := range i.in.Machines {
		if files := i.in.Facts[m.Name].write(snapshotFiles); len(files) > 0 || !i.in.Facts[m.Name].has("has", "timer") {
			i.plan.add(m, "save a snapshot of the control plane every five minutes", Put(files)+Call("restart", "stead-snapshot.timer"))
		}
	}
}

// noteFailures says what the loss of a machine costs, if that is more than a failover.
func (p *planner) noteFailures() {
	loss := "its keys lose what the archive lacks"
	if p.in.Archive.URL == "" {
		loss = "its keys are lost too, unless you have a backup"
	}
	switch {
	case len(p.in.NodeMachines()) > 0 && p.in.State() == api.StateManaged && p.settings.replicasWanted() == 1:
		p.plan.note("each key is on one machine: if that is lost, %s", loss)
	case !p.in.IsAdded() && len(p.in.Machines) == 2 && len(p.plan.Members) == 1:
		p.plan.note("failover needs three machines: while %s is down, no write succeeds; if it is lost, stead setup apply --recover continues with the other", p.plan.Members[0].Name)
	}
}

// recoverMembers makes a control plane that responds: of the member that is left, or else a new one, which giveUp fills.
func (p *planner) recoverMembers(started []spec.Machine) error {
	p.plan.Stage, p.plan.Removes = StageMembers, true
	p.plan.note("further plans follow: they give up the lost nodes, and fill the slots that only those had from the archive, if there is one")
	p.checkAbsent()
	switch len(started) {
	case 0:
		if _, _, err := p.in.newestSnapshot(); err != nil {
			return err
		}
		p.plan.note("the cluster gets the number of slots in its snapshot; %s cannot change that", spec.FileName)
		p.stopNodes()
		p.found()
	case 1:
		m := started[0]
		p.quorum.voters = started
		p.plan.add(m, "continue with this member alone", Call("recover_member", m.Name))
		p.in.Facts[m.Name].stop(controlUnit)
		p.quorum.updateMember(m, started)
	default:
		return errors.New("several members are left, but no majority: see docs/operating/recovery.md")
	}
	return nil
}

// checkAbsent stops the plan if a machine that counts as lost still runs: there would be two clusters.
func (p *planner) checkAbsent() {
	for _, lost := range filter(p.in.Leaving, func(name string) bool { return p.in.Facts[name] == nil }) {
		if !slices.ContainsFunc(p.in.Machines, func(m spec.Machine) bool { return m.Address == lost.Address }) {
			p.plan.add(p.in.Machines[0], "check that "+lost.Name+" is off", Call("absent", lost.Address, strconv.Itoa(PortControl), strconv.Itoa(PortNode)))
			p.plan.note("%s must never run again with its disk", lost.Name)
		}
	}
}

// stopNodes keeps the surviving nodes from a member that does not know them yet.
func (p *planner) stopNodes() {
	each(p.services, func(service *planner) {
		for _, m := range service.in.survivors() {
			if f, unit := p.in.Facts[m.Name], service.in.nodeUnit(m); f.has("active", unit) {
				p.plan.add(m, "stop the node", Call("mark", mark(proxyUnit, restart))+Call("stop", unit))
				f.stop(unit)
			}
		}
	})
}

func (in *Input) newestSnapshot() (holder spec.Machine, file string, err error) {
	for _, m := range in.holders() {
		for _, name := range in.Facts[m.Name].lines["snapshot"] {
			if strings.HasPrefix(name, string(in.ClusterID)+"-") && name > file {
				holder, file = m, name
			}
		}
	}
	if file == "" {
		return holder, "", errors.New("no machine with a node's data has a snapshot of this cluster: see docs/operating/recovery.md")
	}
	return holder, path.Join(SnapshotsDir, file), nil
}

// needsGivingUp reports whether the cluster waits for lost nodes, or is the empty one of recoverMembers.
func (in *Input) needsGivingUp() bool {
	return in.checkIdentity() != nil || len(in.NodeMachines()) > 0 && in.Cluster.Slots[api.SlotRecovering] > 0 ||
		len(filter(in.all(), in.hasLostNode)) > 0 && (in.Cluster.Slots[api.SlotStranded] > 0 || len(in.recoveryKeepers()) > 0)
}

// recoveryKeepers returns the machine that has the list of slots to fill, if a recovery has begun.
func (in *Input) recoveryKeepers() []spec.Machine {
	fact := strings.TrimSpace("recovery " + in.Name)
	return filter(in.all(), func(name string) bool { return in.Facts[name] != nil && in.Facts[name].has("has", fact) })
}

// giveUp removes the lost nodes of each service that waits for them. Other services continue as they are.
func (p *planner) giveUp() error {
	p.plan.Stage, p.plan.Removes = StageNodes, true
	isEmpty := p.in.checkIdentity() != nil
	waiting := slices.DeleteFunc(slices.Clone(p.services), func(service *planner) bool { return !isEmpty && !service.in.needsGivingUp() })
	able := slices.DeleteFunc(slices.Clone(waiting), func(service *planner) bool { return len(service.in.survivors()) == 0 })
	if len(able) == 0 {
		return waiting[0].in.blame(errors.New("no machine has a node's data: see docs/operating/recovery.md"))
	}
	p.checkAbsent()
	if isEmpty {
		if err := p.restoreSnapshot(); err != nil {
			return err
		}
	}
	each(able, func(service *planner) { service.giveUpNodes(isEmpty) })
	return nil
}

// restoreSnapshot fills the empty cluster of recoverMembers with all services.
func (p *planner) restoreSnapshot() error {
	holder, file, err := p.in.newestSnapshot()
	if err != nil {
		return err
	}
	p.installer.prepare(holder)
	p.stopNodes()
	taken, _ := time.Parse(SnapshotSuffix, strings.TrimPrefix(path.Base(file), string(p.in.ClusterID)))
	p.plan.add(holder, "restore the snapshot of "+taken.Format(time.RFC3339), p.quorum.ask("stead", "snapshot", "restore", file, "--force", "--yes")).Warns = true
	p.plan.note("changes of hosts, limits, releases and settings after that snapshot are lost; the keys' data is as the nodes have it")
	return nil
}

// giveUpNodes removes the lost nodes within a new generation, in which the survivors say what they have, and the archive no longer changes.
func (p *planner) giveUpNodes(isRestored bool) {
	survivors := p.in.survivors()
	keeper := append(p.in.recoveryKeepers(), survivors...)[0]
	p.installer.prepare(keeper)
	if !isRestored && p.in.Cluster.Slots[api.SlotRecovering] == 0 && len(p.in.recoveryKeepers()) == 0 {
		var only string
		if len(p.in.Cluster.Services) > 1 { // without a name, a snapshot has all services
			only = Choose(p.in.Cluster.Settings.Service)
		}
		p.quorum.order("have the nodes report their slots", only+p.quorum.ask("new_generation"))
	}
	words := []string{"stead", "setup", "recover", "give-up"}
	for _, m := range survivors {
		words = append(words, m.Name)
		node := p.node(m)
		node.files = slices.DeleteFunc(node.files, func(file File) bool { return file.Path == p.in.Path(ArchiveKeyPath) }) // ours is not checked yet
		p.installer.update(m, node)
	}
	p.plan.add(keeper, fmt.Sprintf("give up all nodes except %s", strings.Join(words[4:], ", ")), p.quorum.ask(words...)).Warns = true
	if p.in.Archive.URL == "" {
		p.plan.note("slots of which no survivor has anything begin empty")
	} else {
		p.plan.note("slots that only lost nodes had are filled from the archive; no key is served until then")
	}
}

// refill ends a recovery.
func (p *planner) refill() {
	for _, m := range filter(p.in.Machines, func(name string) bool { return p.in.Facts[name].has("pending", recoveredMark) }) {
		p.plan.add(m, "end the member's recovery", Call("unmark", recoveredMark))
		p.in.Facts[m.Name].lines["pending"] = slices.DeleteFunc(p.in.Facts[m.Name].lines["pending"], func(name string) bool { return name == recoveredMark })
	}
	for _, m := range p.in.recoveryKeepers() {
		p.plan.add(m, "fill the lost slots from the archive", p.quorum.ask("stead", "setup", "recover", "fill")).Warns = true
	}
}
