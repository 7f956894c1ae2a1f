package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// ownURL begins the links of pages that are also read outside the repository, such as the README of a package.
const ownURL = "https://" + module + "blob/main/"

// sourceSuffixes are those of the files whose comments and messages may name pages.
var sourceSuffixes = []string{
	".go", ".py", ".js", ".mjs", ".ts", ".html", ".json", ".toml", ".yaml", ".yml", ".tpl", ".txt", ".service", ".conf", ".env",
	".mk", "Makefile",
}

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	codeSpan  = regexp.MustCompile("`[^`]*`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	pagePath  = regexp.MustCompile(`docs/[\w/-]+\.md(?:#[\w-]+)?`)
)

// TestLinksResolve checks that each link from a page to the repository leads to a file, and its anchor to a heading.
func TestLinksResolve(t *testing.T) {
	checked := 0
	for _, page := range find(t, "..", ".md") {
		for _, target := range linksOf(read(t, page)) {
			path, isOwn := strings.CutPrefix(target, ownURL)
			switch {
			case isOwn:
				path = "../" + path
			case strings.Contains(target, ":"):
				continue // another site
			case strings.HasPrefix(target, "#"):
				path = page + target
			default:
				path = filepath.Dir(page) + "/" + target
			}
			if err := resolve(path); err != nil {
				t.Errorf("%s links to %s: %v", page, target, err)
			}
			checked++
		}
	}
	if checked < 100 {
		t.Errorf("found only %d links", checked)
	}
}

// TestSourcesNameExistingPages checks the paths of pages in comments, messages and tests.
func TestSourcesNameExistingPages(t *testing.T) {
	files := slices.DeleteFunc(find(t, "..", ""), func(file string) bool {
		isSource := slices.ContainsFunc(sourceSuffixes, func(suffix string) bool { return strings.HasSuffix(file, suffix) })
		return !isSource
	})
	checked := 0
	for _, file := range append(files, find(t, "../.ci", "")...) {
		for _, path := range pagePath.FindAllString(read(t, file), -1) {
			if err := resolve("../" + path); err != nil {
				t.Errorf("%s names %s: %v", file, path, err)
			}
			checked++
		}
	}
	if checked < 20 {
		t.Errorf("found only %d paths", checked)
	}
}

func TestLinksAndAnchorsOfAPage(t *testing.T) {
	const page = "# HTTP/2 and gRPC\n[one\nlink](a.md#b), `f[0](x)`, ![a picture](c.png)\n" +
		"```sh\n# a comment\n[no](link)\n```\n## With `--per_key`, [again](d.md)\n## Limits\n### Limits\n"
	if got, want := linksOf(page), []string{"a.md#b", "c.png", "d.md"}; !slices.Equal(got, want) {
		t.Errorf("the links are %q, want %q", got, want)
	}
	if got, want := anchorsOf(page), []string{"http2-and-grpc", "with---per_key-again", "limits", "limits-1"}; !slices.Equal(got, want) {
		t.Errorf("the anchors are %q, want %q", got, want)
	}
}

// knownAnchors has the anchors of the pages that resolve has read.
var knownAnchors = make(map[string][]string)

// resolve returns an error unless the file of a path exists and, if the path has an #anchor, has that heading.
func resolve(path string) error {
	file, anchor, hasAnchor := strings.Cut(path, "#")
	if !hasAnchor {
		_, err := os.Stat(file)
		return err
	}
	file = filepath.Clean(file)
	if knownAnchors[file] == nil {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		knownAnchors[file] = anchorsOf(string(text))
	}
	if !slices.Contains(knownAnchors[file], anchor) {
		return fmt.Errorf("%s has no such heading", file)
	}
	return nil
}

// linksOf returns the targets of a page's links and images.
func linksOf(page string) (targets []string) {
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(page, ""), "")
	for _, match := range link.FindAllStringSubmatch(prose, -1) {
		targets = append(targets, match[1])
	}
	return targets
}

// anchorsOf returns the anchors that GitHub gives to a page's headings. It numbers those that repeat.
func anchorsOf(page string) (anchors []string) {
	seen := make(map[string]int)
	for _, match := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		anchor := strings.Map(anchorRune, link.ReplaceAllString(match[1], ""))
		if seen[anchor]++; seen[anchor] > 1 {
			anchor = fmt.Sprintf("%s-%d", anchor, seen[anchor]-1)
		}
		anchors = append(anchors, anchor)
	}
	return anchors
}

// anchorRune returns what a character of a heading becomes in its anchor, or -1 if it is left out.
func anchorRune(r rune) rune {
	switch {
	case r == ' ':
		return '-'
	case r == '-' || r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r):
		return unicode.ToLower(r)
	}
	return -1
}
