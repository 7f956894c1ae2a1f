package apicheck

import (
	"cmp"
	"go/types"
	"maps"
	"slices"
	"strings"
)

// WithReachable adds to packages the types of the module that their API leads to: through signatures, exported and embedded fields,
// and exported methods, over any number of steps. Programs can name these types by their import paths, so Describe must, too.
func WithReachable(module string, packages []Package) []Package {
	w := &walk{module: module, seen: make(map[types.Object]bool)}
	byPath := make(map[string]Package)
	for _, p := range packages {
		byPath[p.Types.Path()] = p
		for _, name := range p.names() {
			w.object(p.Types.Scope().Lookup(name))
		}
	}
	for object := range w.seen {
		path := object.Pkg().Path()
		p, isKnown := byPath[path]
		if !object.Exported() || strings.Contains(path+"/", "/internal/") || isKnown && slices.Contains(p.names(), object.Name()) {
			continue
		}
		byPath[path] = Package{Types: object.Pkg(), Only: slices.Sorted(slices.Values(append(slices.Clone(p.Only), object.Name())))}
	}
	return slices.SortedFunc(maps.Values(byPath), func(a, b Package) int { return cmp.Compare(a.Types.Path(), b.Types.Path()) })
}

// walk collects the objects of a module that others lead to.
type walk struct {
	module string
	seen   map[types.Object]bool
}

func (w *walk) object(object types.Object) {
	if object == nil || w.seen[object] || !isIn(w.module, object) {
		return
	}
	w.seen[object] = true
	named, isNamed := object.Type().(*types.Named)
	if _, isType := object.(*types.TypeName); !isType || !isNamed {
		w.mentions(types.Unalias(object.Type()))
		return
	}
	for method := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		if method.Obj().Exported() {
			w.mentions(method.Type())
		}
	}
	switch t := named.Underlying().(type) {
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				w.mentions(field.Type())
			}
		}
	case *types.Interface:
		for method := range t.Methods() {
			if method.Exported() {
				w.mentions(method.Type())
			}
		}
	default:
		w.mentions(t)
	}
}

// mentions walks the named types in a type.
func (w *walk) mentions(t types.Type) {
	replaceNames(t, func(object *types.TypeName) string {
		w.object(object)
		return ""
	})
}

func isIn(module string, object types.Object) bool {
	return object.Pkg() != nil && strings.HasPrefix(object.Pkg().Path()+"/", module+"/")
}
