package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// The oldest release whose processes can run beside those of this one.
const (
	oldestRelease = "16ecb586"
	oldestLevel   = api.LevelOldest        // the highest that it supports
	oldestTime    = "2027-01-09T12:20:43Z" // of its commit
)

// isBeforeOldest reports whether the level or the time of the commit shows that a build is older than oldestRelease.
func (b Build) isBeforeOldest() bool {
	hasEarlierCommit := b.Level == oldestLevel && b.Time != "" && b.Time < oldestTime
	return b.Version != "" && (b.Level < oldestLevel || hasEarlierCommit)
}

// CheckReleases refuses a package that is older than oldestRelease. It also refuses to replace such processes one at a time.
// It needs only the facts and the packages, so it can precede every change.
func (in *Input) CheckReleases() error {
	for _, m := range in.Machines {
		if in.wantedBuild(m.Name).isBeforeOldest() {
			return fmt.Errorf("%s is older than the release %s: name a later package, or apply with that package's own stead",
				in.Packages[m.Name].Name, oldestRelease)
		}
	}
	var old []string
	for _, m := range in.all() {
		if f := in.Facts[m.Name]; f != nil && f.build().isBeforeOldest() && f.runsProcesses() {
			old = append(old, m.Name)
		}
	}
	if len(old) == 0 {
		return nil
	}
	return fmt.Errorf("the processes on %s are older than the release %s, so this build cannot replace them one at a time; nothing was changed\n"+
		"go by way of %[2]s: apply with that release's own stead, and then with this one\n"+
		"or stop all processes first, and apply again; on every machine, run: systemctl stop 'stead-*.service'",
		strings.Join(old, ", "), oldestRelease)
}

// CheckLevel refuses a package whose processes cannot run at the cluster's level. It needs Input.Cluster.
func (in *Input) CheckLevel() error {
	for _, m := range in.Machines {
		wanted := in.wantedBuild(m.Name)
		if in.needsServices() && wanted.Level > 0 && wanted.Level < api.ServicesLevel {
			return fmt.Errorf("%s knows no services and routes: name a later package", in.Packages[m.Name].Name)
		}
		if in.Cluster != nil && wanted.Level > 0 && wanted.Level < in.Cluster.Cluster.Level {
			return fmt.Errorf("%s supports levels up to %d, and the cluster has risen to level %d: there is no way back to it",
				in.Packages[m.Name].Name, wanted.Level, in.Cluster.Cluster.Level)
		}
	}
	return nil
}

// wantedBuild returns the build of a machine's package. It is zero for a new machine.
func (in *Input) wantedBuild(name string) Build {
	f, wanted := in.Facts[name], in.Packages[name]
	if f.get("installed") == wanted.Digest {
		return f.build()
	}
	return wanted.Build
}

// runsProcesses reports whether a member, a node or a proxy runs on the machine.
func (f *Facts) runsProcesses() bool {
	return slices.ContainsFunc(f.lines["active"], func(unit string) bool {
		return unit == controlUnit || unit == proxyUnit || strings.Contains(unit, "@")
	})
}
