package tests

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// pebbleUsers are the packages that import Pebble.
var pebbleUsers = []string{"nodesvc/internal/store/slotstore", "nodesvc/internal/replication/slotlog", "nodesvc/internal/store/scrub"}

// TestPebbleIsOutOfReach: a package that can reach a type of Pebble, through any field, signature or inlined function, compiles Pebble's
// generic code again. That takes more than a second each time.
func TestPebbleIsOutOfReach(t *testing.T) {
	output, err := exec.Command("go", "list", "-C", "..", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./nodesvc/...").Output()
	if err != nil {
		t.Fatalf("cannot compile the node's packages: %v", err)
	}
	for line := range strings.Lines(string(output)) {
		name, compiled, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), module), " ")
		hasGenerics := compiled != "" && strings.Contains(read(t, compiled), "github.com/cockroachdb/swiss.(")
		if isUser := slices.Contains(pebbleUsers, name); hasGenerics != isUser {
			t.Errorf("%s has Pebble's generic code: %t, want %t; hide Pebble's types behind an interface", name, hasGenerics, isUser)
		}
	}
}
