package apicheck

import (
	"fmt"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// packagePrefix begins the lines of a record that list its packages: an import path, then the names unless the record has all.
const packagePrefix = "//api:package "

// Record writes what Describe writes, after a list of the packages with their import paths.
func Record(module string, packages []Package) ([]byte, error) {
	var list []byte
	for _, p := range packages {
		list = fmt.Appendf(list, "%s%s\n", packagePrefix, strings.Join(append([]string{p.Types.Path()}, p.Only...), " "))
	}
	text, err := Describe(module, packages)
	return append(list, text...), err
}

// listed returns the lines of a record's list of packages, split into words.
func listed(record []byte) (lines [][]string) {
	for line := range strings.Lines(string(record)) {
		if rest, isListed := strings.CutPrefix(line, packagePrefix); isListed {
			lines = append(lines, strings.Fields(rest))
		}
	}
	return lines
}

// ImportPaths returns the packages that Check needs for a record.
func ImportPaths(record []byte) (paths []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), "", record, parser.ImportsOnly)
	if err != nil {
		return nil, err
	}
	for _, spec := range file.Imports {
		paths = append(paths, strings.Trim(spec.Path.Value, `"`))
	}
	for _, line := range listed(record) {
		paths = append(paths, line[0])
	}
	return paths, nil
}

// Check lists what a program that was written against a record may miss in today's packages. If packages or types have left their
// import paths, it lists only these.
func Check(module string, record []byte, today types.Importer) (broken []string, err error) {
	recorded := make(map[string]bool)
	for _, name := range describedName.FindAllString(string(record), -1) {
		recorded[name] = true
	}
	var packages []Package
	for _, line := range listed(record) {
		found, err := today.Import(line[0])
		if err != nil {
			broken = append(broken, line[0]+": removed")
			continue
		}
		for _, name := range line[1:] {
			if found.Scope().Lookup(name) == nil {
				broken = append(broken, line[0]+": "+name+" removed")
			}
		}
		// Without the later names, a type that has two is described by the one in the record.
		names := slices.DeleteFunc(Package{Types: found}.names(), func(name string) bool {
			return !recorded[publicName(found.Scope().Lookup(name))]
		})
		packages = append(packages, Package{Types: found, Only: names})
	}
	if len(broken) > 0 {
		return broken, nil
	}
	now, err := Describe(module, packages)
	if err != nil {
		return nil, err
	}
	return Compare(record, now, today)
}
