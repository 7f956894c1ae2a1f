//go:build linux

package keydir

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/dirtar"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/localdirs"
)

// TestOwnPath: a copy and a template are refused if a file names the directory of another key, wherever its pages end.
func TestOwnPath(t *testing.T) {
	f := func(text string, isCopyRefused, isTemplateRefused bool) {
		t.Helper()
		p := newPair(t)
		p.write("a", "other")
		p.write("conf/settings", strings.Repeat(" ", 8*dirstore.PageSize-12)+text)
		p.cut()
		var image, archive bytes.Buffer
		view, err := p.store.ViewKey(1, key)
		check(t, err)
		_, err = view.WriteTo(&image)
		check(t, err, view.Close(), dirtar.Write(&archive, p.Path()))
		copyErr, templateErr := localdirs.CheckCopy(&image, []byte("bob")), localdirs.CheckTemplate(&archive, []byte("bob"), "/srv/seed")
		names := func(err error) bool { return strings.Contains(fmt.Sprint(err), `"conf/settings"`) }
		if names(copyErr) != isCopyRefused || names(templateErr) != isTemplateRefused || (copyErr != nil) != isCopyRefused {
			t.Errorf("%s: %v; %v", text, copyErr, templateErr)
		}
	}
	f("/var/lib/stead/keys/12/acme/data/db", true, true)
	f(`"\/n1\/keys\/12\/acme\/data"`, true, true)
	f("/var/lib/stead/keys/7/bob/data/db", false, false)
	f("/data/db /keys/12/acme/database", false, false)
	f("dir=/srv/seed", false, true)
	f(`"\/srv\/seed\/db"`, false, true)
	f("/srv/seeds /old/srv/seed", false, false)
}

// TestLinksInSandbox: absolute links lead into the directory, with and without a sandbox, and only an import leaves that.
func TestLinksInSandbox(t *testing.T) {
	p := newPair(t)
	p.here.Local.Config.Alias = "/data"
	check(t, os.Symlink("/data/page", p.at("new")), os.Symlink(p.at("page"), p.at("former")))
	p.cut()
	if check(t, p.audit()); len(p.warnings) > 0 {
		t.Fatal(p.warnings)
	}
	f := func(alias string) {
		p.there.Local.Config.Alias = alias
		dir := p.elsewhere()
		for _, name := range []string{"/new", "/former"} {
			if target, _ := os.Readlink(dir + name); target != alias+"/page" && target != dir+"/page" || (target == "/data/page") != (alias != "") {
				t.Errorf("with alias %q, %s leads to %s", alias, name, target)
			}
		}
	}
	f("/data")
	f("")
	p.here.Local.Config.Alias = ""
	for _, origin := range []dirstore.Origin{{}, {1}} {
		check(t, os.RemoveAll(p.at("new")))
		if _, err := p.Cut(Cut{Replicate: p.replicate, Origin: origin}); err != nil || p.IsSandboxed() != (origin == dirstore.Origin{}) {
			t.Errorf("origin %x: %v, sandboxed %v", origin[0], err, p.IsSandboxed())
		}
	}
}

// TestLinkThatReturns: an archive has it as one that stays inside.
func TestLinkThatReturns(t *testing.T) {
	p, out := newPair(t), t.TempDir()
	p.write("sub/page", "text")
	check(t, os.Symlink("../../../acme/data/sub/page", p.at("sub/link")), p.tryCut())
	stored, err := p.here.Local.Stored(1, key)
	check(t, err)
	defer stored.Close()
	var archive bytes.Buffer
	check(t, stored.WriteArchive(&archive), dirtar.Extract(&archive, out))
	if target, _ := os.Readlink(out + "/sub/link"); target != "page" {
		t.Error(target)
	}
}
