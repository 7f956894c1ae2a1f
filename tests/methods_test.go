package tests

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"testing"
)

const (
	// methodsMax is the most methods that a type may have, with those of the types of its package that it embeds.
	methodsMax = 60
	// methodsAim is the number above which -v lists a type.
	methodsAim = 40
)

// TestTypesAreSmall: a hundred methods in twenty short files are still one large type.
func TestTypesAreSmall(t *testing.T) {
	for _, p := range listPackages(t) {
		counts := countMethods(t, p)
		for _, name := range slices.Sorted(maps.Keys(counts)) {
			hasOneForEachRoute := p.name() == "api/client" && name == "Client"
			switch count := counts[name]; {
			case count > methodsMax && !hasOneForEachRoute:
				t.Errorf("%s.%s has %d methods: split it by what it owns", p.name(), name, count)
			case count > methodsAim:
				t.Logf("%s.%s has %d methods", p.name(), name, count)
			}
		}
	}
}

// countMethods returns the number of methods of each type of a package.
func countMethods(t *testing.T, p goPackage) map[string]int {
	own, embedded := make(map[string]int), make(map[string][]string)
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join("..", p.name(), name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				if node.Recv != nil {
					own[typeName(node.Recv.List[0].Type)]++
				}
				return false
			case *ast.TypeSpec:
				embedded[node.Name.Name] = embeddedIn(node.Type)
			}
			return true
		})
	}
	var count func(name string) int
	count = func(name string) int {
		sum := own[name]
		for _, inner := range embedded[name] {
			sum += count(inner)
		}
		return sum
	}
	counts := make(map[string]int)
	for name := range embedded {
		counts[name] = count(name)
	}
	return counts
}

func embeddedIn(declared ast.Expr) (names []string) {
	if structure, isStruct := declared.(*ast.StructType); isStruct {
		for _, field := range structure.Fields.List {
			if len(field.Names) == 0 {
				names = append(names, typeName(field.Type))
			}
		}
	}
	return names
}

// typeName returns "" for a type of another package.
func typeName(expression ast.Expr) string {
	switch expression := expression.(type) {
	case *ast.Ident:
		return expression.Name
	case *ast.StarExpr:
		return typeName(expression.X)
	case *ast.IndexExpr:
		return typeName(expression.X)
	case *ast.IndexListExpr:
		return typeName(expression.X)
	default:
		return ""
	}
}
