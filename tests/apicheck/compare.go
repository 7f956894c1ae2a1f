// Package apicheck compares the exported API of this module with the one that was released.
//
// Describe writes the API of several packages as one Go file. A type has one name there, the one that programs use,
// wherever it is defined: renaming or moving a type behind an alias changes nothing. Compare type-checks two such
// files and has golang.org/x/exp/apidiff compare them. Record adds the import paths, so that Check notices a type that
// has moved without an alias.
package apicheck

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// Compare lists what a program that was written against the old API may miss in the new one. Both are in the form of
// Describe.
func Compare(before, after []byte, importer types.Importer) ([]string, error) {
	old, err := check(before, importer)
	if err != nil {
		return nil, fmt.Errorf("cannot read the released API: %w", err)
	}
	now, err := check(after, importer)
	if err != nil {
		return nil, fmt.Errorf("cannot read the present API: %w", err)
	}
	var broken []string
	for _, change := range apidiff.Changes(old, now).Changes {
		name, _, _ := strings.Cut(change.Message, ":")
		if !change.Compatible && describedName.MatchString(name) { // else it is an alias for an embedded field
			broken = append(broken, plainNames(change.Message))
		}
	}
	slices.Sort(broken)
	return broken, nil
}

func check(source []byte, importer types.Importer) (*types.Package, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, "", source, 0)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: importer, IgnoreFuncBodies: true}
	return config.Check("released", files, []*ast.File{file}, nil)
}

var describedName = regexp.MustCompile(`\b([A-Za-z]\w*?)_(\w+)`)

// plainNames turns nodesvc_Node and Nodesvc_Node into nodesvc.Node.
func plainNames(message string) string {
	return describedName.ReplaceAllStringFunc(message, func(name string) string {
		parts := describedName.FindStringSubmatch(name)
		return strings.ToLower(parts[1]) + "." + parts[2]
	})
}
