package main

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// goPackage is a package as go list prints it.
type goPackage struct {
	ImportPath, Dir                    string
	TestGoFiles, XTestGoFiles          []string
	Imports, TestImports, XTestImports []string
}

func (p goPackage) hasTests() bool { return len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 }

func (p goPackage) imports(other goPackage) bool {
	return slices.Contains(slices.Concat(p.Imports, p.TestImports, p.XTestImports), other.ImportPath)
}

// choosePackages returns the packages with tests among those of some patterns, or else those for the changed files.
func choosePackages(patterns []string) ([]goPackage, error) {
	root, err := filepath.Abs(".")
	if err != nil {
		return nil, err
	}
	var packages []goPackage
	if len(patterns) > 0 {
		packages, err = list(patterns...)
	} else {
		packages, err = changedPackages(root)
	}
	packages = slices.DeleteFunc(packages, func(p goPackage) bool {
		return !p.hasTests() || slices.ContainsFunc(strings.Fields(*except), func(dir string) bool { return filepath.Join(root, dir) == p.Dir })
	})
	if err == nil && len(packages) == 0 {
		err = fmt.Errorf("no package with tests is named, or has changed since %s; set PACKAGES or SINCE", *since)
	}
	return packages, err
}

func list(patterns ...string) (packages []goPackage, err error) {
	text, err := output(".", "go", append([]string{"list", "-tags", *tags, "-json"}, patterns...)...)
	for decoder := json.NewDecoder(strings.NewReader(text)); err == nil && decoder.More(); {
		packages = append(packages, goPackage{})
		err = decoder.Decode(&packages[len(packages)-1])
	}
	return packages, err
}

func changedPackages(root string) ([]goPackage, error) {
	names, err := output(".", "sh", "-c", `git diff -z --name-only --merge-base "$0" -- && git ls-files -z --others --exclude-standard`, *since)
	if err != nil {
		return nil, err
	}
	var files []string
	for name := range strings.FieldsFuncSeq(names, func(r rune) bool { return r == 0 }) {
		files = append(files, filepath.Join(root, name))
	}
	all, err := list("./...")
	return testersOf(files, all), err
}

// testersOf returns the packages of some files. In place of one without tests, it returns those that import it.
func testersOf(files []string, all []goPackage) []goPackage {
	isChosen := make(map[string]bool)
	var choose func(p goPackage)
	choose = func(p goPackage) {
		if isChosen[p.ImportPath] {
			return
		}
		isChosen[p.ImportPath] = true
		for _, other := range all {
			if !p.hasTests() && other.imports(p) {
				choose(other)
			}
		}
	}
	for _, file := range files {
		dir, _, _ := strings.Cut(filepath.Dir(file)+"/", "/testdata/")
		if i := slices.IndexFunc(all, func(p goPackage) bool { return p.Dir == filepath.Clean(dir) }); i >= 0 {
			choose(all[i])
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(p goPackage) bool { return !isChosen[p.ImportPath] || !p.hasTests() })
}
