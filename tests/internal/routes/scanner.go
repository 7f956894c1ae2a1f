package routes

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

const module = "github.com/stead-io/stead/"

// scanner finds the routes of nodes and proxies in their source. Unlike members they have no one table, and which routes a running node
// has depends on its flags. A pattern that is not made of constants fails the test.
type scanner struct {
	t        testing.TB
	root     string
	packages map[string]*sourcePackage // by directory
}

type sourcePackage struct {
	files     map[string]*ast.File // by name
	constants map[string]expression
}

// expression is a part of a file.
type expression struct {
	ast.Expr
	file *ast.File
	dir  string
	kind string // the type that a constant is declared with
}

func (e expression) with(part ast.Expr) expression {
	e.Expr = part
	return e
}

func (s *scanner) load(dir string) *sourcePackage {
	if loaded := s.packages[dir]; loaded != nil {
		return loaded
	}
	p := &sourcePackage{files: map[string]*ast.File{}, constants: map[string]expression{}}
	s.packages[dir] = p
	names, _ := filepath.Glob(filepath.Join(s.root, dir, "*.go")) // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			s.t.Fatal(err)
		}
		p.files[filepath.Base(name)] = file
		p.addConstants(expression{file: file, dir: dir})
	}
	return p
}

func (p *sourcePackage) addConstants(in expression) {
	for node := range ast.Preorder(in.file) {
		declaration, isGeneral := node.(*ast.GenDecl)
		if !isGeneral || declaration.Tok != token.CONST {
			continue
		}
		for _, spec := range declaration.Specs {
			spec := spec.(*ast.ValueSpec)
			for i, value := range spec.Values {
				constant := in.with(value)
				if spec.Type != nil {
					constant.kind = types.ExprString(spec.Type)
				}
				p.constants[spec.Names[i].Name] = constant
			}
		}
	}
}

// patternsBelow returns "METHOD PATH" for the routes of a directory and all below it.
func (s *scanner) patternsBelow(top string) (patterns []string) {
	err := filepath.WalkDir(filepath.Join(s.root, top), func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if entry.Name() == "testdata" {
			return fs.SkipDir
		}
		dir, err := filepath.Rel(s.root, name)
		for file := range s.load(dir).files {
			patterns = append(patterns, s.patternsIn(dir, file)...)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return patterns
}

func (s *scanner) patternsIn(dir, name string) (patterns []string) {
	in := expression{file: s.load(dir).files[name], dir: dir}
	for node := range ast.Preorder(in.file) {
		switch node := node.(type) {
		case *ast.CallExpr:
			patterns = append(patterns, s.registered(in, node)...)
		case *ast.CompositeLit:
			patterns = slices.Concat(patterns, s.keyRoutes(in, node), s.tabled(in, node))
		}
	}
	return patterns
}

// registered reads a call of Handle or HandleFunc. A pattern without a method counts as GET.
func (s *scanner) registered(in expression, call *ast.CallExpr) []string {
	method, isMethod := call.Fun.(*ast.SelectorExpr)
	if !isMethod || len(call.Args) != 2 || method.Sel.Name != "Handle" && method.Sel.Name != "HandleFunc" {
		return nil
	}
	if types.ExprString(call.Args[0]) == "ctx" { // of a slog.Handler
		return nil
	}
	if strings.HasSuffix(types.ExprString(call.Args[0]), "api.NodeKeysPath + route.Name") { // see keyRoutes
		return nil
	}
	switch pattern := s.text(in.with(call.Args[0])); {
	case pattern == "/": // it passes the request on, or responds with 404
		return nil
	case strings.HasPrefix(pattern, "/"):
		return []string{"GET " + pattern}
	default:
		return []string{pattern}
	}
}

// keyRoutes reads a value of endpoint.KeyRoute.
func (s *scanner) keyRoutes(in expression, literal *ast.CompositeLit) (patterns []string) {
	fields := map[string]ast.Expr{}
	for _, element := range literal.Elts {
		if pair, isPair := element.(*ast.KeyValueExpr); isPair {
			fields[types.ExprString(pair.Key)] = pair.Value
		}
	}
	if fields["Serve"] == nil || fields["Name"] == nil {
		return nil
	}
	prefix := s.text(in.with(fields["Method"])) + " " + api.NodeKeysPath
	if types.ExprString(fields["Name"]) != "string(verb)" {
		return []string{prefix + s.text(in.with(fields["Name"]))}
	}
	for _, constant := range s.load("internal/nodecall/jobcall").constants {
		if constant.kind == "Verb" {
			patterns = append(patterns, prefix+s.text(constant))
		}
	}
	return patterns
}

// tabled reads a map from paths to handlers.
func (s *scanner) tabled(in expression, literal *ast.CompositeLit) (patterns []string) {
	table, isMap := literal.Type.(*ast.MapType)
	if !isMap || !strings.Contains(types.ExprString(table.Value), "Handler") {
		return nil
	}
	for _, element := range literal.Elts {
		patterns = append(patterns, "GET "+s.text(in.with(element.(*ast.KeyValueExpr).Key)))
	}
	return patterns
}

// pathConstants returns the values of a package's constants whose names end with Path.
func (s *scanner) pathConstants(dir string) (paths []string) {
	for name, constant := range s.load(dir).constants {
		if strings.HasSuffix(name, "Path") {
			paths = append(paths, s.text(constant))
		}
	}
	return paths
}

// text returns the value of a constant expression.
func (s *scanner) text(e expression) string {
	switch part := e.Expr.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(part.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return s.text(e.with(part.X)) + s.text(e.with(part.Y))
	case *ast.Ident:
		if e.dir == "nodesvc/internal/keys/keyalarms" && part.Name == "path" { // its other value is for the sidecar's own service
			return api.AlarmsPath
		}
		if constant, found := s.load(e.dir).constants[part.Name]; found {
			return s.text(constant)
		}
	case *ast.SelectorExpr:
		if method, isMethod := strings.CutPrefix(types.ExprString(part), "http.Method"); isMethod {
			return strings.ToUpper(method)
		}
		if constant, found := s.imported(e.file, part); found {
			return s.text(constant)
		}
	}
	s.t.Fatalf("%s: cannot read %s in a route: use constants, or teach tests/internal/routes", e.dir, types.ExprString(e.Expr))
	return ""
}

func (s *scanner) imported(file *ast.File, name *ast.SelectorExpr) (constant expression, found bool) {
	for _, spec := range file.Imports {
		dir, isOwn := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
		if isOwn && path.Base(dir) == types.ExprString(name.X) {
			constant, found = s.load(dir).constants[name.Sel.Name]
		}
	}
	return constant, found
}
