// Command long prints the arguments with which `go test` runs the tests that -short leaves out or makes smaller. These are the test
// functions that use package tier or testing.Short. It fails if other code uses them, because no tier would run that code whole.
//
//	long DIRECTORY...
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	args, err := arguments(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "long:", err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(args, " "))
}

// arguments returns the flag -run, and the directories that have long tests.
func arguments(dirs []string) ([]string, error) {
	var names, packages []string
	for _, dir := range dirs {
		found, err := longTests(dir)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			names = append(names, found...)
			packages = append(packages, dir)
		}
	}
	if len(names) == 0 {
		return nil, errors.New("these directories have no long test")
	}
	run := "-run=^(" + strings.Join(names, "|") + ")$"
	return append([]string{run}, packages...), nil
}

func longTests(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	positions := token.NewFileSet()
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, declaration := range file.Decls {
			if !isMarked(declaration) {
				continue
			}
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || !isTest(function.Name.Name) {
				return nil, fmt.Errorf("%s: only a test function may depend on -short", positions.Position(declaration.Pos()))
			}
			names = append(names, function.Name.Name)
		}
	}
	return names, nil
}

func isTest(name string) bool {
	if name == "TestMain" {
		return false
	}
	return strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
}

func isMarked(declaration ast.Decl) bool {
	for node := range ast.Preorder(declaration) {
		selector, isSelector := node.(*ast.SelectorExpr)
		if !isSelector {
			continue
		}
		from, isName := selector.X.(*ast.Ident)
		if !isName {
			continue
		}
		switch from.Name + "." + selector.Sel.Name {
		case "tier.Long", "tier.Size", "testing.Short":
			return true
		}
	}
	return false
}
