package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

const e2e = "tests/e2e/"

var testFunction = regexp.MustCompile(`(?ms)^func Test(\w+)\(t \*testing\.T\) \{(?:[^\n]*\}$|\n.*?^\})`)

// shortTests returns the tests that -short runs, without "Test", by the path of their file below the repository's root.
func shortTests(root string) (map[string][]string, error) {
	repository := os.DirFS(root)
	files, err := fs.Glob(repository, e2e+"*_test.go")
	if err != nil {
		return nil, err
	}
	tests := make(map[string][]string)
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			return nil, err
		}
		for _, match := range testFunction.FindAllStringSubmatch(string(source), -1) {
			if !strings.Contains(match[0], "\n\ttier.Long(t)") {
				tests[file] = append(tests[file], match[1])
			}
		}
	}
	return tests, nil
}

// among returns the feature's own tests.
func (f feature) among(tests map[string][]string) (own []string) {
	for file, names := range tests {
		if f.hasTestFile(file) {
			own = append(own, names...)
		}
	}
	return own
}

func (f feature) hasTestFile(file string) bool {
	return slices.ContainsFunc(strings.Fields(f.files), func(pattern string) bool {
		matches, _ := path.Match(e2e+pattern+"_test.go", file) // TestTable finds a bad pattern
		return matches
	})
}

// hasSource reports whether a file is a part of the feature. The tests beside its code are not.
func (f feature) hasSource(file string) bool {
	isBelow := func(dir string) bool { return file == dir || strings.HasPrefix(file, dir+"/") }
	return !strings.HasSuffix(file, "_test.go") && slices.ContainsFunc(strings.Fields(f.source), isBelow)
}
