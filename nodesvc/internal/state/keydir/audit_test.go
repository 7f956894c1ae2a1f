//go:build linux

package keydir

import (
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/audit"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/filestat"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/place"
)

// TestAuditHeals what a cut has missed, and keeps what the store had.
func TestAuditHeals(t *testing.T) {
	f := func(name, path, kept string, change func(p *pair)) {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.write("dir/file", "before")
			p.cut()
			p.awaitAge("dir/file")
			change(p)
			p.events.takeMarks()
			check(t, p.audit())
			if len(p.warnings) == 0 || p.warnings[0].Kind != api.FileHealed || !strings.HasPrefix(p.warnings[0].Path, p.at(path)) {
				t.Fatalf("%+v", p.warnings)
			}
			if content, err := os.ReadFile(p.warnings[0].KeptAt); err != nil || string(content) != kept && kept != "any" {
				t.Errorf("%q is kept: %v", content, err)
			}
			p.warnings = nil
			p.wantReplicated()
		})
	}
	f("overwritten", "dir/file", "before", func(p *pair) { p.write("dir/file", "after!") })
	f("longer", "dir/file", "before", func(p *pair) { p.write("dir/file", "before and after") })
	f("removed", "dir/file", "before", func(p *pair) { check(t, os.Remove(p.at("dir/file"))) })
	f("permissions", "dir/file", "before", func(p *pair) { check(t, os.Chmod(p.at("dir/file"), 0o600)) })
	f("new", "dir/new", "", func(p *pair) { p.write("dir/new/deep/file", "new") })
	f("directory moved", "", "any", func(p *pair) { check(t, os.Rename(p.at("dir"), p.at("moved"))) })
	f("by a link that comes and goes", "dir/file", "before", func(p *pair) {
		check(t, os.Link(p.at("dir/file"), p.at("link")))
		p.write("link", "after!")
		check(t, os.Remove(p.at("link")))
		p.cut()
	})
}

// TestFileIsAuditedBeforeItGoes: a file whose stamp fits is compared, unless an audit has done that.
func TestFileIsAuditedBeforeItGoes(t *testing.T) {
	p := newPair(t)
	p.write("file", "before")
	p.cut()
	p.write("file", "after!")
	p.events.takeMarks()
	info, err := os.Stat(p.at("file"))
	p.baseline.stamps.Set("file", filestat.Stamped{Stamp: filestat.StampOf(info), Tag: p.baseline.stamps.Files["file"].Tag})
	p.Sleep()
	check(t, err, p.here.Remove(1, key, place.Leftovers{}))
	if len(p.warnings) != 1 || !strings.HasPrefix(p.warnings[0].Remedy, "it may have an acknowledged write") {
		t.Errorf("%+v", p.warnings)
	}
}

// TestExchangedDatabases: a cut that has failed had opened another database at the same path.
func TestExchangedDatabases(t *testing.T) {
	p := newPair(t)
	for _, dir := range []string{"a", "b"} {
		check(t, os.Mkdir(p.at(dir), 0o700), connect(t, p.at(dir+"/x.db"), insertRow).Close())
	}
	p.cut()
	for _, refusal := range []error{api.NewProblem(api.CodeTooFewInSync, ""), nil} {
		check(t, os.Rename(p.at("a"), p.at("c")), os.Rename(p.at("b"), p.at("a")), os.Rename(p.at("c"), p.at("b")))
		p.refusal = refusal
		_ = p.tryCut()
	}
	p.wantReplicated()
}

// TestOpenDirectoryMayWin: its stamps on the disk say nothing of its audits.
func TestOpenDirectoryMayWin(t *testing.T) {
	p := newPair(t)
	p.write("file", "before")
	p.wantReplicated()
	if files, err := p.here.Files(1); err != nil || len(files) != 1 || files[0].Standing != audit.Audited {
		t.Errorf("%+v, %v", files, err)
	}
}
