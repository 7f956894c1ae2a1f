package tests

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/tier"
)

// publicPackages are those that users import.
var publicPackages = []string{
	"api", "api/client", "api/ownership", "api/ring", "api/slotfeed", "api/transport",
	"cmd/stead/nodemain", "controlplane", "dataplane", "nodesvc", "nodesvc/collector", "nodesvc/fulldisk", "nodesvc/kv",
}

// commandPackages are outside of internal because the command opens them, and testPackages because the examples' tests or several
// directories of tests import them. Add none.
var (
	commandPackages = []string{"docs", "nodesvc/archiveexport", "nodesvc/sidecar"}
	testPackages    = []string{"tests/chaos", "tests/cluster", "tests/duo", "tests/solo", "tests/tier", "tests/wait"}
)

func TestOtherPackagesAreInternal(t *testing.T) {
	listed := slices.Concat(publicPackages, commandPackages, testPackages)
	for _, p := range listPackages(t) {
		isHidden := slices.Contains(strings.Split(p.name(), "/"), "internal")
		hasCode := slices.ContainsFunc(p.GoFiles, func(file string) bool { return file != "doc.go" })
		if isImportable := p.Name != "main" && hasCode && !isHidden; isImportable != slices.Contains(listed, p.name()) {
			t.Errorf("%s: only the listed packages may be importable from outside of the module; the others belong below internal", p.name())
		}
	}
}

// snippetScope declares what the manual's snippets take for granted. The snippet's methods and statements follow.
const snippetScope = `package snippet

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/nodesvc"
)

type rooms struct{ nodesvc.Scratch }
type added struct {
	Room   string
	Number int
}
type socket interface{ Close(code int) }

func newRooms() *rooms
func (*rooms) sum(api.Slot, string) int
func accept(http.ResponseWriter, *http.Request) socket
func serve(context.Context, socket)

var (
	ctx      context.Context
	handler  http.Handler
	listener net.Listener
	logger   *slog.Logger
	node     *nodesvc.Node
	r        *http.Request
	route    nodesvc.Route
	w        http.ResponseWriter
)

%s
func _(rooms *rooms) {
%s}
`

var (
	goSnippet = regexp.MustCompile("(?s)```go\n(.*?)```")
	// snippetLiberty matches what the compiler says of any excerpt of a program.
	snippetLiberty = regexp.MustCompile(`(?m)^(#.*|.*(declared and not used.*|imported and not used|missing function body|func \S+ must have a body))\n`)
)

// TestManualCompilesElsewhere builds the manual's Go snippets and the examples as parts of another module, and runs the examples' tests.
// It does so with today's manual, and with that of the last release.
func TestManualCompilesElsewhere(t *testing.T) {
	tier.Long(t)
	t.Run("today", func(t *testing.T) { compileElsewhere(t, "..") })
	t.Run("last release", func(t *testing.T) { compileElsewhere(t, cluster.SourceOf(t, cluster.LastRelease, "docs", "examples")) })
}

func compileElsewhere(t *testing.T, source string) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	goLine := regexp.MustCompile(`(?m)^go .*\n`).FindString(read(t, "../go.mod"))
	write("go.mod", "module example.com/shop\n"+goLine)
	write("go.work", fmt.Sprintf("%suse .\nuse %q\n", goLine, root))
	for _, file := range slices.Concat(find(t, source+"/examples/counter", ".go"), find(t, source+"/examples/sqlite", ".go")) {
		write(strings.TrimPrefix(file, source), read(t, file))
	}
	count := 0
	for _, page := range find(t, source+"/docs", ".md") {
		for i, match := range goSnippet.FindAllStringSubmatch(read(t, page), -1) {
			if strings.HasPrefix(match[1], "package ") {
				continue // a whole file, which TestGoPage runs
			}
			write(fmt.Sprintf("snippets/%s-%d/snippet.go", filepath.Base(page), i), programOf(match[1]))
			count++
		}
	}
	run := func(args ...string) string {
		command := exec.Command("go", args...)
		command.Dir = dir
		output, _ := command.CombinedOutput()
		return string(output)
	}
	if output := run("test", "./examples/..."); strings.Count("\n"+output, "\nok ") != 2 {
		t.Error(output)
	}
	if output := snippetLiberty.ReplaceAllString(run("build", "-gcflags=-e", "./snippets/..."), ""); output != "" || count == 0 {
		t.Errorf("%d snippets:\n%s", count, output)
	}
}

// programOf puts a snippet into snippetScope.
func programOf(snippet string) string {
	var methods, statements strings.Builder
	for line := range strings.Lines(snippet) {
		if strings.HasPrefix(line, "func (") {
			methods.WriteString(line)
		} else {
			statements.WriteString(line)
		}
	}
	return fmt.Sprintf(snippetScope, methods.String(), statements.String())
}
