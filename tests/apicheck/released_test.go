package apicheck

import (
	"flag"
	"fmt"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/stead-io/stead/tests/tier"
)

var record = flag.String("record", "", "record the API of the work tree in this directory as released")

const module = "github.com/stead-io/stead"

// promised are the packages whose exported API must stay compatible, with all types that it leads to.
var promised = []string{
	"api", "api/client", "api/ownership", "api/ring", "api/slotfeed", "api/transport", "controlplane", "dataplane",
	"nodesvc", "nodesvc/collector", "nodesvc/kv", "nodesvc/slotstore", "tests/solo",
}

const header = `// Package released is the exported API as of commit %s, for TestReleasedAPI to compare with.
// Made by: make record-api COMMIT=%s
//
// Nodesvc_Open is what programs call nodesvc.Open. Names that begin with a lower-case letter are those of types that
// programs meet without naming them.
//
`

// TestReleasedAPI fails if a program that was written against a released API may no longer compile.
func TestReleasedAPI(t *testing.T) {
	tier.Long(t)
	if *record != "" {
		recordAPI(t, *record)
		return
	}
	releases, err := filepath.Glob("testdata/*.go")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release is recorded: %v", err)
	}
	var paths []string
	recorded := make(map[string][]byte)
	for _, file := range releases {
		if recorded[file], err = os.ReadFile(file); err != nil {
			t.Fatal(err)
		}
		imported, err := ImportPaths(recorded[file])
		if err != nil {
			t.Fatal(err)
		}
		paths = append(paths, imported...)
	}
	today := load(t, "../..", paths)
	for _, file := range releases {
		broken, err := Check(module, recorded[file], today)
		if err != nil {
			t.Fatal(err)
		}
		if len(broken) > 0 {
			t.Errorf(`programs written against a released API may no longer compile:

  %s

Bring back what is missing. If it has a better name or place now, keep the old one beside it, as an alias or a function that
calls the new one, marked "// Deprecated: use X." What was released is in tests/apicheck/%s.`, strings.Join(broken, "\n  "), file)
		}
	}
}

func recordAPI(t *testing.T, dir string) {
	t.Helper()
	commit, err := exec.Command("git", "-C", dir, "rev-parse", "--short=7", "HEAD").Output()
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, path := range promised {
		paths = append(paths, module+"/"+path)
	}
	found := load(t, dir, paths)
	var described []Package
	for _, path := range paths {
		if found[path] == nil {
			t.Fatalf("cannot load %s", path)
		}
		described = append(described, Package{Types: found[path]})
	}
	text, err := Record(module, WithReachable(module, described))
	if err != nil {
		t.Fatal(err)
	}
	name := strings.TrimSpace(string(commit))
	if err := os.WriteFile("testdata/"+name+".go", append(fmt.Appendf(nil, header, name, name), text...), 0o644); err != nil {
		t.Fatal(err)
	}
}

// load returns packages of the work tree in a directory, and those that they import. It leaves out those that it cannot load.
func load(t *testing.T, dir string, paths []string) imports {
	t.Helper()
	config := &packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps | packages.NeedExportFile}
	loaded, err := packages.Load(config, paths...)
	if err != nil {
		t.Fatal(err)
	}
	found := make(imports)
	packages.Visit(loaded, nil, func(p *packages.Package) {
		if len(p.Errors) > 0 {
			t.Error(p.Errors)
		} else {
			found[p.PkgPath] = p.Types
		}
	})
	return found
}

// imports are packages by path.
type imports map[string]*types.Package

func (i imports) Import(path string) (*types.Package, error) {
	if p := i[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("package %s was not loaded", path)
}
