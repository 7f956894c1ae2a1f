package setup

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/plan"
	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func initialized(t *testing.T) *Directory {
	t.Helper()
	dir := t.TempDir()
	if err := Init(dir, &spec.Spec{Machines: []spec.Machine{{Name: "m1", SSH: "127.0.0.1", Address: "127.0.0.1"}}}, nil); err != nil {
		t.Fatal(err)
	}
	d, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestCertificatesAreRenewedNearTheirEnd(t *testing.T) {
	d := initialized(t)
	layout := func() *plan.Layout {
		l, err := d.layout()
		if err == nil {
			err = d.certify(l, d.Machines, d.issue)
		}
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	facts := "time 0\nhas systemd\nidentity m1 at 127.0.0.1\ndata control\n"
	files, _ := layout().Files(d.Machines[0], d.Machines)
	for _, file := range files {
		facts += fmt.Sprintf("file %s  %s\n", plan.Digest([]byte(file.Content)), file.Path)
		if block, _ := pem.Decode([]byte(file.Content)); block != nil {
			facts += path.Base(file.Path) + " " + base64.StdEncoding.EncodeToString(block.Bytes) + "\n"
		}
	}
	for days, want := range map[int]bool{0: false, 244: false, 246: true, 400: true} {
		known := map[string]*plan.Facts{"m1": plan.ParseFacts(facts, time.Unix(0, 0), time.Unix(0, 0))}
		p, err := plan.Make(plan.Input{Layout: layout(), Facts: known, Now: time.Now().AddDate(0, 0, days)})
		if err != nil || strings.Contains(p.String(), "new certificates") != want {
			t.Errorf("after %d days: %v\n%s", days, err, p)
		}
	}
}

func TestPackagesMustFitTheMachine(t *testing.T) {
	d := initialized(t)
	for name, want := range map[string]string{"": "for Linux on mips", spec.FileName: "is no .deb", "stead_{arch}.deb": "stead_mips.deb"} {
		d.Package = name
		if _, err := d.readPackage("mips"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", name, err, want)
		}
	}
	if deb := (plan.Package{Name: "stead_0.1.0-1_amd64.deb", IsDeb: true}); !fits(deb, "amd64") || fits(deb, "arm64") {
		t.Error("the name of a package does not count")
	}
}
