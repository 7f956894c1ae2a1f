package plan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// clusterSettings adds the steps that change the settings which the members keep, and follows the number of replicas.
type clusterSettings struct {
	in       *Input
	plan     *Plan
	quorum   *quorum
	replicas int  // after the steps so far
	isAuto   bool // the same: the number of replicas follows the nodes
}

// settingsOf returns a cluster's settings as flags have them.
func settingsOf(c *Cluster) map[string]string {
	s := c.Settings
	minInSync := strconv.Itoa(max(1, s.MinInSync))
	if s.AutoMinInSync {
		minInSync = spec.Auto
	}
	return map[string]string{
		"service": s.Service, "state": string(s.State), "slots": strconv.Itoa(1 << s.SlotBits), "groups": strconv.Itoa(int(s.Groups)),
		"keys": strings.Join(s.Keys, ","), "no-key": string(s.NoKey),
		"min-in-sync": minInSync, "on-last-copy": string(cmp.Or(s.OnLastCopy, api.OnLastCopyWait)),
		"cache": strconv.FormatBool(s.Cache), "stateless": strconv.FormatBool(s.IsStateless()), "sessions": string(s.Sessions.OrOff()),
	}
}

// storedKeys returns the key rules that the cluster has once it has taken those of the file.
func (in *Input) storedKeys() []string {
	control, current := in.Sections[spec.Control], in.Cluster.Settings.Keys
	if !control.Has("keys") {
		return current
	}
	return api.StoredKeyRulesAt(in.Cluster.Cluster.Level, control.Find("keys").Values, current)
}

var usualSettings = map[string]string{
	"no-key": string(api.NoKeyReject), "on-last-copy": string(api.OnLastCopyWait), "cache": "false", "sessions": string(api.SessionsOff),
}

// changeSettings changes the cluster's settings that the file names. It follows a rise of the replicas and ends with a fall, as
// min-in-sync requires.
func (c *clusterSettings) changeSettings() {
	if c.in.IsStateless() { // it has no settings
		return
	}
	control, is := c.in.Sections[spec.Control], settingsOf(c.in.Cluster)
	if control.Has("keys") && slices.Equal(c.in.storedKeys(), c.in.Cluster.Settings.Keys) {
		is["keys"] = control.Get("keys") // the file may spell the same rules in another way
	}
	if c.in.Cluster.Settings.HasSessions() && !control.Has("no-key") {
		is["no-key"] = usualSettings["no-key"] // it is only a former rule
	}
	if minimum := is["min-in-sync"]; !control.Has("min-in-sync") && minimum != "1" && minimum != spec.Auto {
		c.plan.note("min-in-sync stays %s, which is not the default: %s does not name it", minimum, spec.FileName)
	}
	for _, name := range changingSettings {
		isNew := c.in.isNew() // and so founded with these settings
		if !isNew && name != "replicas" && control.Get(name) != "" && control.Get(name) != is[name] {
			c.set(name + "=" + control.Get(name))
		} else if !isNew && !control.Has(name) && cmp.Or(usualSettings[name], is[name]) != is[name] {
			c.plan.note("%s stays %s, which is not the default: %s does not name it", name, is[name], spec.FileName)
		}
	}
	if len(c.in.NodeMachines()) > 0 {
		c.setReplicas(c.replicasWanted())
	}
}

func (c *clusterSettings) replicasWanted() int {
	replicas, isAuto := c.in.Replicas(c.settingsSoFar())
	if !isAuto || c.in.Cluster == nil {
		return replicas
	}
	kept := filter(c.in.NodeMachines(), func(name string) bool { return c.in.Cluster.node(name) == nil || !c.in.Cluster.node(name).Draining })
	return max(1, min(replicas, len(kept)))
}

// settingsSoFar returns the settings of replicas after the steps so far.
func (c *clusterSettings) settingsSoFar() api.Settings {
	return api.Settings{State: c.in.State(), Replicas: c.replicas, AutoReplicas: c.isAuto}
}

// setReplicas sets the number for which the following steps wait. One that follows the nodes needs no command.
func (c *clusterSettings) setReplicas(replicas int) {
	_, isAuto := c.in.Replicas(c.settingsSoFar())
	was, wasAuto := c.replicas, c.isAuto
	c.plan.Removes = c.plan.Removes || replicas < was
	c.replicas, c.isAuto = replicas, isAuto
	switch {
	case isAuto && !wasAuto:
		c.set("replicas="+spec.Auto, c.awaitReplicas())
	case isAuto && replicas > was:
		c.quorum.order("wait until the new nodes have their replicas", c.awaitReplicas())
	case !isAuto && (replicas != was || wasAuto):
		c.set("replicas="+strconv.Itoa(replicas), c.awaitReplicas())
	}
}

func (c *clusterSettings) set(setting string, then ...string) {
	c.quorum.order("set "+setting, append([]string{c.quorum.ask("stead", "cluster", "set", setting)}, then...)...)
}

func (c *clusterSettings) hasSpareReplica() bool {
	return c.in.Cluster != nil && c.replicas > max(1, c.in.Cluster.Settings.WithoutNodes().MinInSync, c.in.Sections[spec.Control].Number("min-in-sync"))
}

func (c *clusterSettings) awaitReplicas() string {
	return c.quorum.ask("probe", "replicas", strconv.Itoa(c.replicas))
}
