package plan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

// archiveDiffers reports whether the file asks for an archive, or for settings of it, that the cluster lacks.
func (in *Input) archiveDiffers() bool {
	if in.Cluster == nil || in.Cluster.Archive.Settings == nil {
		return in.Archive.URL != ""
	}
	is, wanted := in.Cluster.Archive.Settings, in.Archive
	return cmp.Or(wanted.Endpoint, is.Endpoint) != is.Endpoint || cmp.Or(wanted.Region, is.Region) != is.Region ||
		cmp.Or(wanted.Keep, is.Keep) != is.Keep || cmp.Or(wanted.Every, is.Every) != is.Every
}

// checkBucket tries a new bucket or new credentials from a machine, before any process gets them. It also keeps an empty cluster from taking
// the place of a lost one unnoticed.
func (p *planner) checkBucket() {
	if p.in.Archive.URL == "" {
		return
	}
	m, node := append(filter(p.plan.Members, p.in.runsOn), p.in.NodeMachines()...)[0], p.in.Sections[spec.Node]
	_, copies := p.in.section(spec.Node, atOnce)
	areNew := slices.ContainsFunc(copies, func(file File) bool { return !p.in.Facts[m.Name].hasFile(file) })
	function := "try_bucket"
	if p.in.isNew() && !p.in.Rebuilds {
		function = "try_empty_bucket"
	} else if !strings.HasPrefix(p.in.Archive.URL, "s3:") || !p.in.archiveDiffers() && !areNew {
		return
	}
	p.installer.prepare(m)
	file, content := node.Get("archive-credentials-file"), ""
	if node.Find("archive-credentials-file").IsCopied {
		file, content = "input", p.in.Copies[file]
	}
	p.plan.add(m, "try the bucket", Call(function, p.in.Archive.URL, "--endpoint="+p.in.Archive.Endpoint, "--region="+p.in.Archive.Region,
		"--archive-credentials-file="+file, "--archive-metadata-credentials="+strconv.FormatBool(node.IsOn("archive-metadata-credentials")),
	)).Input = []byte(content)
}

// enableArchive also repeats a command that was interrupted while it waited for the first upload of all slots. A later upload of some
// slots is the archive's daily work, and no step.
func (c *clusterSettings) enableArchive() {
	if !c.in.archiveDiffers() && (c.in.Archive.URL == "" || c.in.Cluster.Archive.HasHadAllSlots()) {
		return
	}
	c.quorum.order("archive to "+c.in.Archive.URL, c.awaitReplicas(), c.quorum.ask(append([]string{"stead", "archive", "enable"}, c.in.ArchiveArguments()...)...))
}

// ArchiveArguments returns the arguments of stead archive enable.
func (l *Layout) ArchiveArguments() []string {
	url, flags := split(l.Sections[spec.Archive], "url")
	words := []string{url.Get("url")}
	for _, flag := range flags {
		words = append(words, "--"+flag.Name+"="+flag.Values[0])
	}
	return words
}
