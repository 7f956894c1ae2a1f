package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// CheckOwner returns an error if a machine has anything of Stead that is not of this machine in this cluster.
func (l *Layout) CheckOwner(m spec.Machine, f *Facts) error {
	differs := func(path, content string) bool {
		return f.digests[path] != "" && !f.hasFile(File{Path: path, Content: content})
	}
	switch is := f.get("identity"); {
	case differs(CAPath, l.CA) && !IsSameCA(f.contents[CAPath], l.CA):
		return fmt.Errorf("%s belongs to another cluster, or these are not its secrets: %s differs", m.Name, CAPath)
	case differs(SealKeyPath, l.SealKey):
		return fmt.Errorf("%s has another seal.key, which the certificates of domains need: copy it back from %s", m.Name, SealKeyPath)
	case is == "" && f.get("data")+f.get("active") != "":
		return fmt.Errorf("%s has data in /var/lib/stead or units of Stead that stead setup has not made, and cannot take over: see docs/operating/install.md", m.Name)
	case is != "" && !strings.HasPrefix(is, m.Name+" "):
		return fmt.Errorf("%s was set up as %s: to change a name, remove the machine, apply, and add it again", identity(m), is)
	}
	return nil
}

// checkIdentity notices a single member that has started without its disk, and has founded an empty cluster.
func (in *Input) checkIdentity() error {
	if is := in.Cluster.Cluster.Cluster; in.ClusterID != "" && is != in.ClusterID && !in.Rebuilds {
		return fmt.Errorf("the members run cluster %s, not %s: is /var/lib/stead mounted? If that cluster is lost, add --recover, or --new-cluster if no node is left", is, in.ClusterID)
	}
	return nil
}

// checkSettings refuses changes that are impossible or would leave state behind.
func (in *Input) checkSettings() error {
	c, control := in.Cluster, in.Sections[spec.Control]
	if in.IsAdded() || len(in.NodeMachines()) > 0 { // without nodes, any state fits
		control = with(control, "state", string(in.State()))
	}
	origin := "the cluster was founded"
	if in.IsAdded() {
		origin, control = "the service was added", with(control, "stateless", strconv.FormatBool(in.IsStateless()))
	}
	for _, name := range append([]string{"stateless"}, fixedSettings...) {
		if is := settingsOf(c)[name]; control.Has(name) && control.Get(name) != is {
			return spec.Mistake(cmp.Or(control.Find(name).Line, in.Line), "%s is %s since %s, and cannot become %s", name, is, origin, control.Get(name))
		}
	}
	next := c.Settings
	next.Keys = in.storedKeys()
	if control.Has("no-key") {
		next.NoKey = api.NoKey(control.Get("no-key"))
	}
	if wanted := api.Sessions(control.Get("sessions")); control.Has("sessions") && c.Settings.HasSessions() && wanted != c.Settings.Sessions {
		return spec.Mistake(control.Find("sessions").Line, "another value ends all sessions; if you mean it, "+
			"first run: stead cluster set --force sessions=%s", wanted)
	}
	if c.Settings.MovesKeys(next) != "" && len(c.NodeList.Nodes) > 0 {
		keys := cmp.Or(control.Get("keys"), strings.Join(next.Keys, ","))
		return spec.Mistake(control.Find("keys").Line, "with these keys and no-key, requests may no longer find their state; if you mean it, "+
			"first run: stead cluster set --force %s", strings.TrimSpace(Call("keys="+keys, "no-key="+string(next.NoKey))))
	}
	for _, node := range c.NodeList.Nodes { // the cluster's own kind may be from a change that has failed
		if kind := node.Kind(); kind != "" && !in.IsStatic() && !in.Kind().Serves(kind) {
			return fmt.Errorf("the nodes are of kind %s, whose state %s does not serve: see stead help kinds", kind, in.Kind())
		}
	}
	return in.checkArchive()
}

func (in *Input) checkArchive() error {
	is, wanted := in.Cluster.Archive.Settings, in.Archive
	switch {
	case is == nil:
		return nil
	case wanted.URL != is.URL:
		return fmt.Errorf("the cluster archives to %s, but %s does not say so; to end that archive, first run: stead archive disable", is.URL, spec.FileName)
	case !slices.Contains(in.ArchiveKeyIDs, is.KeyID) || is.OldKeyID != "" && !slices.Contains(in.ArchiveKeyIDs, is.OldKeyID):
		return fmt.Errorf("%s lacks a key that the archive needs: copy it back from %s on a machine", in.SecretName("archive.key"), in.Path(ArchiveKeyPath))
	case wanted.Keep != 0 && wanted.Keep < is.Keep:
		keep := in.Sections[spec.Archive].Find("keep")
		return spec.Mistake(keep.Line, "a shorter keep deletes history; if you mean it, first run: stead archive enable %s --keep %s", is.URL, keep.Values[0])
	}
	return nil
}

// checkProcesses refuses a cluster with processes of which the plan cannot take care.
func (in *Input) checkProcesses() error {
	var names []string
	for _, node := range in.Cluster.NodeList.Nodes {
		names = append(names, string(node.ID))
	}
	for _, member := range in.Cluster.MemberList.Members {
		names = append(names, member.Name)
	}
	for _, name := range names {
		switch f, waiting := in.Facts[name], in.Cluster.Slots[api.SlotStranded]+in.Cluster.Slots[api.SlotRecovering]; {
		case !spec.Includes(in.Machines, name) && !spec.Includes(in.Leaving, name):
			return fmt.Errorf("the cluster has a node or member %s, which was never applied: add its machine to %s, "+
				"or remove it with stead nodes and stead members", name, spec.FileName)
		case in.Cluster.isUp(name) && !in.hasNode(name) || in.Cluster.isAlive(name) && !f.HasMember():
			return fmt.Errorf("%s still runs in the cluster, but ssh does not lead to it: repair its login, or switch it off; "+
				"a machine that replaces it needs another name", name)
		case in.hasLostNode(name) && waiting > 0:
			return fmt.Errorf("%s is down, and may have the last replica of %d slots: bring such nodes back; %s",
				name, waiting, recoverAdvice)
		}
	}
	return nil
}
