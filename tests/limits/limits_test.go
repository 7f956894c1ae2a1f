// Package limits generates docs/reference/limits.md from comments. A constant gets a row on that page if its comment ends like this:
//
//	// Limit (discovery): the servers in one list.
//	serversMax = 4096
//
// The text may continue on the next lines. The subject is one of those in the variable subjects. The page shows the constant's value on
// Linux: a duration as a time, a value that is written like 16 << 20 as bytes, and any other as a count.
package limits

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/internal/testkit/reference"
)

// subject is a section of the page.
type subject struct{ name, title string }

var subjects = []subject{
	{"requests", "Requests"},
	{"proxies", "Proxies"},
	{"discovery", "Discovery of servers"},
	{"cluster", "Cluster and control API"},
	{"history", "History and events"},
	{"security", "Security"},
	{"keys", "Keys"},
	{"programs", "Programs"},
	{"releases", "Releases"},
	{"images", "Images"},
	{"sqlite", "SQLite and files"},
	{"memory", "State in memory"},
	{"alarms", "Alarms"},
	{"archive", "Archive"},
}

const introduction = `# Limits

This page lists Stead's limits and fixed times. Each is a constant in the named package. The defaults of flags are in
[Commands](commands.md).

Some limits come from the design:

- A request has one key. There are no transactions across keys.
- One node serves all requests for a key, including reads.
- A cluster keeps the number of slots with which it was founded. The default suits up to about 200 nodes.
- A node belongs to one service. With ` + "`--per-key`" + `, it can run several programs.
`

// TestReferenceOfLimits: docs/reference/limits.md has the current limits.
func TestReferenceOfLimits(t *testing.T) {
	limits, faults := readLimits(newTree(t, "../.."))
	for _, fault := range faults {
		t.Error(fault)
	}
	reference.Check(t, "limits.md", limitsPage(limits))
}

func limitsPage(limits []limit) string {
	var contents, tables strings.Builder
	for _, subject := range subjects {
		var rows strings.Builder
		for _, limit := range limits {
			if limit.subject == subject.name {
				fmt.Fprintf(&rows, "| %s | %s | `%s` |\n", reference.Cell(limit.text), limit.value, limit.dir)
			}
		}
		if rows.Len() > 0 {
			fmt.Fprintf(&contents, "- %s\n", reference.Link(subject.title, subject.title))
			fmt.Fprintf(&tables, "\n## %s\n\n| limit | value | package |\n|---|--:|---|\n%s", subject.title, &rows)
		}
	}
	return introduction + "\nThe others are listed by subject:\n\n" + contents.String() + tables.String()
}

// limit is a row of the page.
type limit struct{ subject, text, value, dir string }

var (
	// limitStart also matches a line that was only meant to begin a limit.
	limitStart = regexp.MustCompile(`(?m)^Limit *[(:]`)
	limitForm  = regexp.MustCompile(`^Limit \((\w+)\): (\S.*)$`)
	mayBeLimit = regexp.MustCompile(`// *Limit *[(:]`)
)

// readLimits returns the limits in all source files, except in tests, in the order of their paths and lines.
func readLimits(source *tree) (limits []limit, faults []error) {
	err := fs.WalkDir(source.files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && isWithoutSource(entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || !isSource(name):
			return nil
		}
		text, err := fs.ReadFile(source.files, name)
		if err == nil && mayBeLimit.Match(text) {
			found, failed := limitsInFile(source, name)
			limits, faults = append(limits, found...), append(faults, failed...)
		}
		return err
	})
	if err != nil {
		faults = append(faults, err)
	}
	return limits, faults
}

func isWithoutSource(dir string) bool {
	return strings.HasPrefix(dir, ".") || slices.Contains([]string{"bin", "node_modules", "testdata"}, dir)
}

func limitsInFile(source *tree, name string) (limits []limit, faults []error) {
	loaded, err := source.load(module + path.Dir(name))
	if err != nil {
		return nil, []error{err}
	}
	file := loaded.files[path.Base(name)]
	constants := commentedConstants(file)
	for _, comment := range file.Comments {
		for _, sentence := range limitSentences(comment) {
			found, err := readLimit(source, sentence, constants[comment])
			if err != nil {
				faults = append(faults, fmt.Errorf("%s:%d: %w", name, source.positions.Position(comment.End()).Line, err))
				continue
			}
			found.dir = path.Dir(name)
			limits = append(limits, found)
		}
	}
	return limits, faults
}

// limitSentences returns the limits of a comment, each on one line.
func limitSentences(comment *ast.CommentGroup) (sentences []string) {
	text := comment.Text()
	for _, start := range slices.Backward(limitStart.FindAllStringIndex(text, -1)) {
		sentences = slices.Insert(sentences, 0, strings.Join(strings.Fields(text[start[0]:]), " "))
		text = text[:start[0]]
	}
	return sentences
}

// commentedConstants returns the names of a file's constants, by the comments that are about one constant alone.
func commentedConstants(file *ast.File) map[*ast.CommentGroup]*ast.Ident {
	names := map[*ast.CommentGroup]*ast.Ident{}
	for _, declaration := range file.Decls {
		group, isGroup := declaration.(*ast.GenDecl)
		if !isGroup || group.Tok != token.CONST {
			continue
		}
		for _, spec := range group.Specs {
			spec := spec.(*ast.ValueSpec)
			if len(spec.Names) > 1 {
				continue
			}
			names[spec.Doc], names[spec.Comment] = spec.Names[0], spec.Names[0]
			if len(group.Specs) == 1 {
				names[group.Doc] = spec.Names[0]
			}
		}
	}
	return names
}

func readLimit(source *tree, sentence string, constant *ast.Ident) (limit, error) {
	parts := limitForm.FindStringSubmatch(sentence)
	if parts == nil {
		return limit{}, fmt.Errorf(`%q does not have the form "Limit (subject): text."`, sentence)
	}
	name, text := parts[1], parts[2]
	if !slices.ContainsFunc(subjects, func(s subject) bool { return s.name == name }) {
		return limit{}, fmt.Errorf("tests/limits has no subject %q", name)
	}
	if constant == nil {
		return limit{}, fmt.Errorf("%q is not the comment of a single constant outside functions", sentence)
	}
	value, err := source.valueOf(constant)
	if !strings.Contains(text, ". ") {
		text = strings.TrimSuffix(text, ".")
	}
	return limit{subject: name, text: text, value: value}, err
}
