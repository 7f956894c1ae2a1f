package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/internal/build"
)

// Build is what a binary says of itself.
type Build struct {
	build.Info
	Level  int    `json:"level"` // the highest that it supports; builds below level 14 do not say it
	Digest string `json:"-"`     // of the binary, or of the package from which a machine has it
}

// DescribeScript returns a script that takes the package as its input, and whose output ParseBuild reads.
func (p Package) DescribeScript() string {
	return Call("check_input", p.Digest) + Call("describe_package", strconv.FormatBool(p.IsDeb))
}

// ParseBuild reads what the function describe_package in machine.sh has printed.
func ParseBuild(output string) Build { return ParseFacts(output, time.Time{}, time.Time{}).build() }

func (f *Facts) build() Build {
	b := Build{Digest: cmp.Or(f.get("build-digest"), f.get("installed"))}
	_ = json.Unmarshal([]byte(f.get("build")), &b) // the machine may have no binary
	return b
}

// RunsOtherThan reports whether a package would replace the build of a machine that belongs to the cluster.
func (f *Facts) RunsOtherThan(p Package) bool {
	return f.get("identity") != "" && f.build().Version != "" && f.get("installed") != p.Digest
}

// isNewerThan is false unless the versions, the levels or the times of the commits prove it.
func (b Build) isNewerThan(other Build) bool {
	order := cmp.Or(compareVersions(b.Version, other.Version), cmp.Compare(b.Level, other.Level))
	if order == 0 && other.Time != "" {
		order = cmp.Compare(b.Time, other.Time) // both are in UTC
	}
	return order > 0
}

func (b Build) String() string {
	return strings.TrimSpace(fmt.Sprintf("stead %s %.8s %s", b.Version, b.Revision, b.Time))
}

// checkBuilds finds machines that would lose their build for one that is not newer. People may continue or take back their own apply
// that has failed.
func (h *history) checkBuilds() {
	for _, m := range h.in.Machines {
		f, wanted := h.in.Facts[m.Name], h.in.Packages[m.Name]
		running := f.build()
		if !f.RunsOtherThan(wanted) || wanted.Build.Digest == running.Digest || wanted.Build.isNewerThan(running) {
			continue
		}
		was, digest := h.in.Applied[packageFor(f)], shortDigest(wanted.Digest)
		isKnown := was.Value == digest || slices.Contains(was.Former, shortDigest(digest))
		if was.Trying && was.By == h.in.Person && isKnown {
			continue
		}
		h.plan.Downgrades = true
		h.plan.note("%s would replace the running build (%v), and is NOT NEWER as far as their versions and commits show; "+
			"to keep that build, name its file as package in stead.toml", wanted.Name, running)
	}
}
