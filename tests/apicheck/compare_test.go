package apicheck

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// Two packages of a module: programs use service, which uses engine.
const (
	engine = `package engine

type Backend interface { Apply(record []byte) error }
type View interface { Close() error }
type Stats struct { Reads int }
func (Stats) Rate(seconds int) int { return 0 }
func (Stats) Merge(other Stats) {}
type State struct { Slots int }
`
	service = `package service

import "example.org/stead/engine"

const Limit = 8
const Share = 0.25
var ErrBroken error

type Backend = engine.Backend
type View = engine.View
type Config struct { Name string; Backend Backend; Weight, Zone int }
type Reply struct { Version int }
type Evicted struct { Reply; Slots int }
type Node struct { name string }
type Token interface { Text() string; private() }
type Mode string

func Open(config Config) (*Node, error) { return nil, nil }
func (n *Node) Close(wait int) error { return nil }
func (n *Node) Stats() *engine.Stats { return nil }
func (n *Node) State() *engine.State { return nil }
func (n *Node) Drain() Reply { return Reply{} }
func Total(nodes ...*Node) engine.Stats { return engine.Stats{} }
`
)

func TestCompare(t *testing.T) {
	before := describeSources(t, engine, service)
	// Replacements are pairs of old and new text, in either package. What breaks is expected in order.
	f := func(name string, replacements []string, want ...string) {
		t.Helper()
		for i := 0; i < len(replacements); i += 2 {
			if !strings.Contains(engine+service, replacements[i]) {
				t.Fatalf("%s: there is no %q", name, replacements[i])
			}
		}
		replacer := strings.NewReplacer(replacements...)
		after := describeSources(t, replacer.Replace(engine), replacer.Replace(service))
		got, err := Compare(before, after, importer.Default())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, want)
		}
	}

	f("nothing", nil)
	f("a function removed", []string{"func Total(nodes ...*Node) engine.Stats { return engine.Stats{} }", ""}, "engine.Stats.Rate: removed", "engine.Stats.Reads: removed", "service.Total: removed")
	f("a constant removed", []string{"const Limit = 8", ""}, "service.Limit: removed")
	f("a constant changed", []string{"const Share = 0.25", "const Share = 0.5"}, "service.Share: value changed from 0.25 to 0.5")
	f("a method removed", []string{"func (n *Node) Close(wait int) error { return nil }", ""}, "(*service.Node).Close: removed")
	f("a signature changed", []string{"Close(wait int) error", "Close(wait int64) error"}, "(*service.Node).Close: changed from func(int) error to func(int64) error")
	f("a field removed", []string{"; Weight, Zone int", "; Weight int"}, "service.Config.Zone: removed")
	f("a field's type changed", []string{"Name string", "Name int"}, "service.Config.Name: changed from string to int")
	f("a method added to an interface that programs implement", []string{"Apply(record []byte) error", "Apply(record []byte) error; Drop()"}, "service.Backend.Drop: added")
	f("a method removed from an aliased interface", []string{"interface { Close() error }", "interface {}"}, "service.View.Close: removed")
	f("an embedded type renamed", []string{"type Evicted struct { Reply", "type Response = Reply\ntype Evicted struct { Response"}, "service.Evicted.Reply: removed")
	f("a field removed from a type that is not aliased", []string{"Reads int", ""}, "engine.Stats.Reads: removed")
	f("a method removed from a type that is not aliased", []string{"func (Stats) Rate(seconds int) int { return 0 }", ""}, "engine.Stats.Rate: removed")
	f("values that can be compared no longer", []string{"type Reply struct {", "type Reply struct { seen []int; "}, "service.Evicted: old is comparable, new is not", "service.Reply: old is comparable, new is not")

	f("additions", []string{
		"const Limit = 8", "const Limit, More = 8, 9\ntype Set[T ~int | ~string] struct { Items []T }\nfunc (s *Set[T]) Add(items ...T) {}\nfunc Sum[T any](of Set[int], with T) {}",
		"Weight, Zone int", "Weight, Zone, Rack int",
		"Text() string", "Text() string; Bytes() []byte",
		"type Node struct { name string }", "type Node struct { name string; Labels map[string]string }\nfunc (n *Node) Leave() {}",
	})
	f("parameters renamed", []string{"Close(wait int)", "Close(patience int)", "Open(config Config)", "Open(c Config)"})
	f("a type renamed behind its alias", []string{"engine.Backend", "engine.Store", "type Backend interface", "type Store interface"})
	f("a type defined in place of its alias", []string{"type View = engine.View", "type View interface { Close() error }"})
	f("types without an alias renamed", []string{"engine.Stats", "engine.Counters", "type Stats", "type Counters", "(Stats)", "(Counters)", "other Stats", "other Counters"})
	f("a better name with the old one as alias", []string{"type Reply struct", "type Reply = Response\ntype Response struct", "Drain() Reply", "Drain() Response"})
	f("what only Stead's parts use", []string{"type State struct { Slots int }", "type State struct { Places int }", "func (Stats) Merge(other Stats) {}", ""})
}

// TestCheck: a record has the import paths and the methods of all types that package service leads to.
func TestCheck(t *testing.T) {
	const module = "example.org/stead"
	recorded, err := Record(module, WithReachable(module, []Package{{Types: checkSources(t, engine, service)[module+"/service"]}}))
	if err != nil {
		t.Fatal(err)
	}
	f := func(name string, sources []string, want ...string) {
		t.Helper()
		if got, err := Check(module, recorded, checkSources(t, sources...)); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v\n got %q\nwant %q", name, err, got, want)
		}
	}
	const state, importMotor = "type State struct { Slots int }", "\nimport \"example.org/stead/motor\"\n"
	motor, user := "package motor\n"+state, strings.NewReplacer("package service", "package service"+importMotor, "engine.State ", "motor.State ").Replace(service)
	alias := strings.NewReplacer("package engine", "package engine"+importMotor, state, "type State = motor.State").Replace(engine)

	f("nothing", []string{engine, service})
	f("a type moved, with an alias", []string{motor, alias, user})
	f("a type moved", []string{motor, strings.Replace(engine, state, "", 1), user}, "example.org/stead/engine: State removed")
	f("a package renamed", []string{strings.Replace(engine, "package engine", "package motor", 1), strings.ReplaceAll(service, "engine", "motor")},
		"example.org/stead/engine: removed")
	f("a type copied", []string{motor, engine, user}, "(*service.Node).State: changed from func() *engine.State to func() *motor.State")
	f("a field of a method's result removed", []string{strings.Replace(engine, "Slots int", "", 1), service}, "engine.State.Slots: removed")
}

// describeSources describes package service.
func describeSources(t *testing.T, engine, service string) []byte {
	t.Helper()
	text, err := Describe("example.org/stead", []Package{{Types: checkSources(t, engine, service)["example.org/stead/service"]}})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// checkSources type-checks packages of one file each. A package comes after those that it imports.
func checkSources(t *testing.T, sources ...string) imports {
	t.Helper()
	found := make(imports)
	for _, source := range sources {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		path := "example.org/stead/" + file.Name.Name
		config := types.Config{Importer: found}
		if found[path], err = config.Check(path, files, []*ast.File{file}, nil); err != nil {
			t.Fatal(err)
		}
	}
	return found
}
