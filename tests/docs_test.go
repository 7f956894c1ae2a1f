package tests

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestArchitecturePageListsPackages(t *testing.T) {
	_, list, _ := strings.Cut(read(t, "../docs/internals/architecture.md"), "\n## Packages\n")
	listed := make(map[string]bool)
	for line := range strings.Lines(list) {
		if cells := strings.Split(line, "|"); len(cells) == 4 {
			for name := range strings.SplitSeq(cells[1], ",") {
				if name, isCode := strings.CutPrefix(strings.TrimSpace(name), "`"); isCode {
					listed[strings.TrimSuffix(name, "`")] = true
				}
			}
		}
	}
	for _, p := range listPackages(t) {
		if !listed[p.name()] {
			t.Errorf("docs/internals/architecture.md does not list %s", p.name())
		}
		delete(listed, p.name())
	}
	for name := range listed {
		t.Errorf("docs/internals/architecture.md lists %s, which is not a package", name)
	}
}

var (
	testName       = regexp.MustCompile(`\b(?:Test|Fuzz|Benchmark)[A-Z]\w+`)
	testDefinition = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)[A-Z]\w+)`)
)

func TestDocsNameExistingTests(t *testing.T) {
	defined := make(map[string]bool)
	for _, file := range find(t, "..", "_test.go") {
		for _, match := range testDefinition.FindAllStringSubmatch(read(t, file), -1) {
			defined[match[1]] = true
		}
	}
	for _, page := range find(t, "../docs", ".md") {
		for _, name := range testName.FindAllString(read(t, page), -1) {
			if !defined[name] {
				t.Errorf("%s names %s, which does not exist", page, name)
			}
		}
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// find returns the files in a directory and its subdirectories whose names have the suffix. It skips hidden directories.
func find(t *testing.T, dir, suffix string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != dir && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "bin") {
			return filepath.SkipDir
		}
		if strings.HasSuffix(path, suffix) {
			files = append(files, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
