package localdirs

import (
	"archive/tar"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/state/keydir/dirstore"
)

// Some programs store the path of their directory. A copy of such a directory would have its program write to the source.

// keyPath matches the end of the path of a key's directory, also with the slashes of JSON. Nodes differ in what precedes it.
var keyPath = regexp.MustCompile(`/` + RootName + `\\?/\d+\\?/([\w.%~-]+)\\?/` + DataName + `\b`)

// pathFinder is a writer that fails when it gets the path of another directory than a key's.
type pathFinder struct {
	own      string         // the name of that key's directory
	template *regexp.Regexp // may be nil
	file     string
	text     []byte // its last bytes
}

func (f *pathFinder) begin(file string) { f.file, f.text = file, append(f.text[:0], ' ') }

// Write implements io.Writer.
func (f *pathFinder) Write(data []byte) (int, error) {
	f.text = append(f.text[:copy(f.text, f.text[max(0, len(f.text)-dirstore.PathMax):])], data...)
	for _, match := range keyPath.FindAllSubmatch(f.text, -1) {
		if string(match[1]) != f.own {
			return 0, f.refusal("…" + strings.ReplaceAll(string(match[0]), `\`, ""))
		}
	}
	if f.template == nil {
		return len(data), nil
	}
	for _, at := range f.template.FindAllIndex(f.text, -1) {
		if at[0] > 0 && !inName.Match(f.text[at[0]-1:at[0]]) { // not the end of another path
			return 0, f.refusal("the template")
		}
	}
	return len(data), nil
}

var inName = regexp.MustCompile(`[\w.-]`)

func (f *pathFinder) refusal(path string) error {
	return api.NewProblem(api.CodeStateUnusable, "the source's file %q has the path of another directory, %s: the copy's program may write there",
		api.Truncate(f.file), path).WithNext("remove the path from the file; if the program does not use it, add --force")
}

// CheckTemplate returns a problem if a file in the archive of a template names the template's directory, or that of another key.
func CheckTemplate(archive io.Reader, key []byte, paths ...string) error {
	f := &pathFinder{own: directoryName(key)}
	if len(paths) > 0 {
		var quoted []string
		for _, path := range slices.Compact(paths) {
			quoted = append(quoted, strings.ReplaceAll(regexp.QuoteMeta(path[1:]), "/", `\\?/`))
		}
		f.template = regexp.MustCompile(`/(` + strings.Join(quoted, "|") + `)[^\w.-]`)
	}
	for files := tar.NewReader(archive); ; {
		header, err := files.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		f.begin(header.Name)
		if _, err := io.Copy(f, io.MultiReader(files, strings.NewReader("\n"))); err != nil {
			return err
		}
	}
}

// CheckCopy returns a problem if a file in the image of a key names the directory of another key than the one that is to get it.
func CheckCopy(image io.Reader, key []byte) error {
	f := &pathFinder{own: directoryName(key)}
	return dirstore.EachPageOfImage(image, func(file string, number uint32, page []byte) error {
		if number == 1 {
			f.begin(file)
		}
		_, err := f.Write(page)
		return err
	})
}
