//go:build e2e && linux

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// todaysPackage is the name of the package in docs/reference/by-hand.md.
const todaysPackage = "stead_0.1.0-1_amd64.deb"

// pack builds a package as .ci/release/build does, except for the manual and the completions.
func pack(t *testing.T, binary, units, version, path string) {
	t.Helper()
	if runtime.GOARCH != "amd64" {
		t.Skip("the packages in the documentation are for amd64")
	}
	content := t.TempDir()
	if err := os.CopyFS(filepath.Join(content, "systemd"), os.DirFS(units)); err != nil {
		t.Fatal(err)
	}
	copyFile(t, binary, filepath.Join(content, "stead"))
	makeDirs(t, filepath.Join(content, "man"), filepath.Join(content, "completions"))
	makeDirs(t, filepath.Join(content, "systemd/stead-proxy.service.d"), filepath.Join(content, "systemd/stead-sidecar@.service.d")) // earlier versions have none
	for _, name := range []string{"systemd/service.conf", "systemd/ports.nft"} {
		if _, err := os.Stat(filepath.Join(content, name)); err != nil { // nor these
			writeFile(t, filepath.Join(content, name), "")
		}
	}
	for _, name := range []string{"man/stead.1.gz", "completions/stead.bash", "completions/_stead", "completions/stead.fish"} {
		writeFile(t, filepath.Join(content, name), "")
	}
	environment := append(os.Environ(), "STEAD_FOLDER="+content, "ARCH=amd64", "VERSION="+version)
	changelogs := exec.Command(absolute(t, "../../.ci/release/changelogs"), content)
	changelogs.Env = environment
	output(t, changelogs)
	nfpm := exec.Command("go", "tool", "-modfile=.ci/release/tools.mod", "nfpm", "package", "--config", ".ci/release/nfpm.yaml", "--packager", "deb", "--target", path)
	nfpm.Dir = absolute(t, "../..")
	nfpm.Env = environment
	output(t, nfpm)
}

// section returns the blocks of code in a section of a page, in order. The page's title names the part before its sections.
func section(t *testing.T, page, heading string) (blocks []string) {
	t.Helper()
	_, text, found := strings.Cut(readFile(t, filepath.Join("../../docs", page)), "# "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %s", page, heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	parts := strings.Split(text, "\n```")
	for i := 1; i < len(parts); i += 2 {
		_, block, _ := strings.Cut(parts[i], "\n") // without the name of the language
		blocks = append(blocks, block)
	}
	return blocks
}
