package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pathCalls are the functions that follow a path.
var pathCalls = regexp.MustCompile(`^(os|unix|syscall)\.(Open|OpenFile|OpenRoot|OpenInRoot|Openat2?|Create|CreateTemp|L?[sS]tat|Statx|Fstatat|Read(File|Dir|link)|WriteFile|` +
	`Remove|RemoveAll|Unlink|Rmdir|Rename|Link|Symlink|Mkdir|MkdirAll|MkdirTemp|Chmod|L?[cC]hown|Chtimes|UtimesNano|Truncate|DirFS|CopyFS)(at)?$|` +
	`^filepath\.(Walk|WalkDir|Glob|EvalSymlinks)$|^dbfile\.(Open|StampOf|InodeOf|Target|Remove|Create)$`)

// ownPaths are the functions that use only the machine's own paths, which no tenant can change.
var ownPaths = map[string][]string{
	"internal/xattr":                          nil,
	"internal/dirtar":                         nil,
	"nodesvc/internal/state/keydir":           {"Open"}, // a setting of the kernel
	"nodesvc/internal/state/keydir/diraudit":  nil,
	"nodesvc/internal/state/keydir/filestat":  {"StampsMappings", "ReadStamps", "KeyIn", "write", "Save", "BornAt"}, // stamps, and a path from safedir
	"nodesvc/internal/state/keydir/outside":   nil,
	"nodesvc/internal/state/keydir/place":     {"makeDirectories"},                  // the key's directory itself
	"nodesvc/internal/state/keydir/localdirs": {"Open", "Slots", "Keys", "MakeOwn"}, // the directories above those of keys
	"nodesvc/internal/hosting/perkey":         {"templatePaths", "TryIsolation"},    // the operator's path, not what is below it; an empty directory
	"nodesvc/internal/hosting/program":        nil,
	"nodesvc/internal/hosting/releases":       {"place", "sweep"}, // the directories above a release, and its sum
}

// TestOnlySafedirLeadsToTenantsFiles: a path in a key's directory may be a link, a pipe or too long by the time that it is used.
func TestOnlySafedirLeadsToTenantsFiles(t *testing.T) {
	for dir, allowed := range ownPaths {
		names, _ := filepath.Glob(filepath.Join("..", dir, "*.go"))
		if len(names) == 0 {
			t.Errorf("%s has no source", dir)
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
			positions := token.NewFileSet()
			file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(file, func(node ast.Node) bool {
				switch node := node.(type) {
				case *ast.FuncDecl:
					return !slices.Contains(allowed, node.Name.Name)
				case *ast.SelectorExpr:
					if from, isName := node.X.(*ast.Ident); isName && pathCalls.MatchString(from.Name+"."+node.Sel.Name) {
						t.Errorf("%s: use package safedir in place of %s.%s", positions.Position(node.Pos()), from.Name, node.Sel.Name)
					}
				}
				return true
			})
		}
	}
}
