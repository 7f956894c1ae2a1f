package apicheck

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"go/constant"
	"go/format"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Package is a package whose API is described: all of it, or only some names.
type Package struct {
	Types *types.Package
	Only  []string
}

func (p Package) names() []string {
	if p.Only != nil {
		return p.Only
	}
	return slices.DeleteFunc(p.Types.Scope().Names(), func(name string) bool { return !token.IsExported(name) })
}

// Describe writes the exported API of packages of a module as a Go file without function bodies. The name Foo of
// package bar becomes Bar_Foo.
//
// The module's other packages may have types that fields, variables, functions or interfaces of the API mention. They
// are called bar_Foo, and described as far as a program can use them without importing bar: their exported fields, and
// the methods whose signatures mention no such type. Of types that only methods of the API mention, nothing is
// described: they are what Stead's own parts give to each other.
func Describe(module string, packages []Package) ([]byte, error) {
	d := &description{
		module:       module,
		names:        make(map[*types.TypeName]string),
		visible:      make(map[*types.TypeName]bool),
		declarations: make(map[string]string),
		imports:      make(map[string]string),
	}
	d.nameTypes(packages)
	paths := make(map[string]string) // by public name
	for _, p := range packages {
		for _, name := range p.names() {
			object := p.Types.Scope().Lookup(name)
			if object == nil {
				return nil, fmt.Errorf("package %s has no %s", p.Types.Path(), name)
			}
			if other := paths[publicName(object)]; other != "" {
				return nil, fmt.Errorf("cannot describe %s of both %s and %s", name, other, p.Types.Path())
			}
			paths[publicName(object)] = p.Types.Path()
			d.declare(object)
		}
	}
	for len(d.pending) > 0 {
		next := d.pending[0]
		d.pending = d.pending[1:]
		d.declareType(next)
	}
	return d.file()
}

// description is a file that is being written.
type description struct {
	module       string
	names        map[*types.TypeName]string // of this module's types
	visible      map[*types.TypeName]bool   // types whose fields and methods are described
	pending      []*types.TypeName          // types to declare
	declarations map[string]string          // by name
	imports      map[string]string          // names of other modules' packages by path
	err          error
}

// nameTypes names the types that programs can name: first those defined in the packages, then those that only have an
// alias there.
func (d *description) nameTypes(packages []Package) {
	for _, aliases := range []bool{false, true} {
		for _, p := range packages {
			for _, name := range p.names() {
				object, ok := p.Types.Scope().Lookup(name).(*types.TypeName)
				if !ok || object.IsAlias() != aliases {
					continue
				}
				named, ok := types.Unalias(object.Type()).(*types.Named)
				if ok && (named.TypeArgs() == nil || isGenericAlias(object)) && d.isOurs(named.Obj()) && d.names[named.Obj()] == "" {
					d.names[named.Obj()] = publicName(object)
					d.show(named.Obj())
				}
			}
		}
	}
}

func (d *description) isOurs(object types.Object) bool { return isIn(d.module, object) }

func publicName(object types.Object) string {
	name := object.Pkg().Name()
	return strings.ToUpper(name[:1]) + name[1:] + "_" + object.Name()
}

// show has a type declared with its fields and methods.
func (d *description) show(object *types.TypeName) {
	if !d.visible[object] {
		d.visible[object] = true
		d.pending = append(d.pending, object)
	}
}

// declare writes the declaration of an exported object, except for types that nameTypes named after it.
func (d *description) declare(object types.Object) {
	name := publicName(object)
	switch object := object.(type) {
	case *types.Const:
		kind := ""
		if basic, ok := object.Type().(*types.Basic); !ok || basic.Info()&types.IsUntyped == 0 {
			kind = d.typeOf(object.Type(), true)
		}
		d.declarations[name] = fmt.Sprintf("const %s %s = %s", name, kind, literal(object.Val()))
	case *types.Var:
		d.declarations[name] = "var " + name + " " + d.typeOf(object.Type(), true)
	case *types.Func:
		d.declarations[name] = "func " + name + d.signature(object, true)
	case *types.TypeName:
		aliased := types.Unalias(object.Type())
		if named, ok := aliased.(*types.Named); !ok || d.names[named.Obj()] != name {
			d.declarations[name] = "type " + name + d.parametersOf(object) + " = " + d.typeOf(aliased, true)
		}
	}
}

// parametersOf writes the type parameters of a generic alias.
func (d *description) parametersOf(object *types.TypeName) string {
	if !isGenericAlias(object) {
		return ""
	}
	var list []string
	for parameter := range object.Type().(*types.Alias).TypeParams().TypeParams() {
		list = append(list, parameter.Obj().Name()+" "+d.typeOf(parameter.Constraint(), true))
	}
	return "[" + strings.Join(list, ", ") + "]"
}

func isGenericAlias(object *types.TypeName) bool {
	alias, ok := object.Type().(*types.Alias)
	return ok && alias.TypeParams().Len() > 0
}

// signature writes what follows the name of a function. Generic ones must have a body.
func (d *description) signature(function *types.Func, visible bool) string {
	text := strings.TrimPrefix(d.typeOf(function.Type(), visible), "func")
	if function.Signature().TypeParams() != nil || function.Signature().RecvTypeParams() != nil {
		text += ` { panic("") }`
	}
	return text
}

// literal is an expression with exactly this value.
func literal(value constant.Value) string {
	if value.Kind() != constant.Float {
		return value.ExactString()
	}
	return constant.Num(value).ExactString() + ".0 / " + constant.Denom(value).ExactString()
}

// typeOf writes a type. If visible is set, a program gets at values of the types that it mentions.
func (d *description) typeOf(t types.Type, visible bool) string {
	return replaceNames(t, func(object *types.TypeName) string {
		if !d.isOurs(object) {
			return d.importName(object.Pkg()) + "." + object.Name()
		}
		named, ok := types.Unalias(object.Type()).(*types.Named)
		if !ok {
			return d.typeOf(types.Unalias(object.Type()), visible)
		}
		return d.nameOf(named.Obj(), visible)
	})
}

// qualifiedName matches the names of types as replaceNames has go/types write them.
var qualifiedName = regexp.MustCompile(`<([^<>\s]+)>\.(\w+)`)

// generatedName matches the names that the compiler gives to results.
var generatedName = regexp.MustCompile(`#rv\d+`)

// replaceNames writes a type with other names for the types that it mentions.
func replaceNames(t types.Type, replace func(*types.TypeName) string) string {
	packages := make(map[string]*types.Package)
	text := types.TypeString(t, func(p *types.Package) string {
		packages[p.Path()] = p
		return "<" + p.Path() + ">"
	})
	text = generatedName.ReplaceAllString(text, "_")
	return qualifiedName.ReplaceAllStringFunc(text, func(found string) string {
		parts := qualifiedName.FindStringSubmatch(found)
		if object, ok := packages[parts[1]].Scope().Lookup(parts[2]).(*types.TypeName); ok {
			return replace(object)
		}
		return found
	})
}

func (d *description) importName(p *types.Package) string {
	if name := d.imports[p.Path()]; name != "" {
		return name
	}
	name := p.Name()
	for used := range maps.Values(d.imports) {
		if used == name {
			name = regexp.MustCompile(`\W`).ReplaceAllString(p.Path(), "_")
		}
	}
	d.imports[p.Path()] = name
	return name
}

// nameOf is the name of a type of this module.
func (d *description) nameOf(object *types.TypeName, visible bool) string {
	if d.names[object] == "" {
		d.names[object] = strings.ToLower(object.Pkg().Name()) + "_" + object.Name()
		d.declarations[d.names[object]] = "type " + d.names[object] + " struct{}"
	}
	if visible {
		d.show(object)
	}
	return d.names[object]
}

// declareType writes a type with its fields and methods.
func (d *description) declareType(object *types.TypeName) {
	var text strings.Builder
	named := object.Type().(*types.Named)
	fmt.Fprintf(&text, "type %s %s\n", d.typeOf(named, true), d.underlying(named))
	methods := slices.SortedFunc(named.Methods(), func(a, b *types.Func) int { return cmp.Compare(a.Name(), b.Name()) })
	for _, method := range methods {
		if method.Exported() && (token.IsExported(d.names[object]) || d.canBeCalled(method)) {
			receiver := d.typeOf(method.Signature().Recv().Type(), true)
			fmt.Fprintf(&text, "func (%s) %s%s\n", receiver, method.Name(), d.signature(method, false))
		}
	}
	d.declarations[d.names[object]] = text.String()
}

// canBeCalled reports whether the method of a type without a public name can be called without naming another such
// type. A call may leave out variadic arguments.
func (d *description) canBeCalled(method *types.Func) bool {
	can := true
	check := func(object *types.TypeName) string {
		can = can && (!d.isOurs(object) || token.IsExported(d.names[object]))
		return ""
	}
	signature := method.Signature()
	for i := range signature.Params().Len() {
		if !signature.Variadic() || i < signature.Params().Len()-1 {
			replaceNames(signature.Params().At(i).Type(), check)
		}
	}
	replaceNames(signature.Results(), check)
	return can
}

func (d *description) underlying(named *types.Named) string {
	switch t := named.Underlying().(type) {
	case *types.Struct:
		return d.structOf(t)
	case *types.Interface:
		if t.IsMethodSet() {
			return d.interfaceOf(t)
		}
	}
	return d.typeOf(named.Underlying(), true)
}

// structOf writes a struct without its tags. One that has unexported fields may get others that cannot be compared, so
// it never counts as comparable.
func (d *description) structOf(t *types.Struct) string {
	text, unexported := "struct {\n", ""
	for field := range t.Fields() {
		switch {
		case field.Embedded():
			text += d.embed(field) + "\n"
		case field.Exported():
			text += field.Name() + " " + d.typeOf(field.Type(), true) + "\n"
		default:
			unexported = "_ func()\n"
		}
	}
	return text + unexported + "}"
}

// embed writes an embedded field. It is named after its type, so one of this module gets an alias of its own name.
func (d *description) embed(field *types.Var) string {
	pointer, embedded := "", field.Type()
	if to, ok := types.Unalias(embedded).(*types.Pointer); ok {
		pointer, embedded = "*", to.Elem()
	}
	text := d.typeOf(embedded, true)
	if named, ok := types.Unalias(embedded).(*types.Named); !ok || !d.isOurs(named.Obj()) {
		return pointer + text
	}
	alias := "type " + field.Name() + " = " + text
	if other := d.declarations[field.Name()]; other != "" && other != alias {
		d.err = errors.Join(d.err, fmt.Errorf("cannot describe two embedded types of one name: %q and %q", other, alias))
	}
	d.declarations[field.Name()] = alias
	return pointer + field.Name()
}

func (d *description) interfaceOf(t *types.Interface) string {
	text := "interface {\n"
	for method := range t.Methods() {
		if method.Exported() {
			text += method.Name() + strings.TrimPrefix(d.typeOf(method.Type(), true), "func") + "\n"
		} else {
			text += "unexported()\n" // programs cannot implement it
		}
	}
	return text + "}"
}

func (d *description) file() ([]byte, error) {
	var text bytes.Buffer
	text.WriteString("package released\n\nimport (\n")
	for _, path := range slices.Sorted(maps.Keys(d.imports)) {
		if name := d.imports[path]; name != path[strings.LastIndex(path, "/")+1:] {
			text.WriteString(name + " ")
		}
		fmt.Fprintf(&text, "%q\n", path)
	}
	text.WriteString(")\n")
	for _, name := range slices.Sorted(maps.Keys(d.declarations)) {
		text.WriteString("\n" + d.declarations[name] + "\n")
	}
	formatted, err := format.Source(text.Bytes())
	return formatted, errors.Join(d.err, err)
}
