package process

import (
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// linksMax is how many symbolic links Linux follows in a path.
const linksMax = 40

// view is what a sandbox has of the machine's files. Nothing can be written but the key's directory, Isolation.Run and inMemory.
type view struct {
	options    []string // of bwrap
	workingDir string

	hidden   []string
	shown    []string // paths that are mounted, or are links
	readOnly []string // mounts that are written until the last one is made
}

func (i Isolation) view() *view {
	v := &view{workingDir: "/", hidden: realPaths(i.Hidden...), readOnly: []string{"/dev", "/"}}
	v.add("--proc", "/proc", "--dev", "/dev")
	for _, dir := range inMemory {
		v.add("--size", strconv.Itoa(temporaryMax), "--perms", "1777", "--tmpfs", dir)
	}
	wanted := slices.DeleteFunc(i.Readable(), func(path string) bool { return isBelow(path, SandboxData) })
	real, workingDir := realPaths(wanted...), realPaths(".")
	hasWorkingDir := len(workingDir) > 0 && !isBelow(workingDir[0], SandboxData) && !isBelow(workingDir[0], v.hidden...) &&
		(isBelow(workingDir[0], real...) || slices.ContainsFunc(i.Shared, filepath.IsLocal) || len(i.Code) > 0)
	if hasWorkingDir && isBelow(filepath.Dir(workingDir[0]), inMemory...) && !isBelow(workingDir[0], real...) {
		v.add("--tmpfs", workingDir[0]) // a write there must fail, or it would be lost
		v.readOnly = append(v.readOnly, workingDir[0])
	}
	for _, path := range slices.Sorted(slices.Values(real)) {
		v.show(path)
	}
	v.hide()
	for _, path := range append(wanted, i.Data) {
		v.showLinks(path)
	}
	for _, former := range realPaths(i.Data) { // for the paths that the program has stored before it had a sandbox
		if !isBelow(former, SandboxData) {
			v.add("--symlink", SandboxData, former)
		}
	}
	if hasWorkingDir {
		v.enter(workingDir[0])
	}
	if i.Run != "" {
		v.add("--bind", i.Run, SandboxRun)
	}
	if i.Root != nil {
		v.add("--ro-bind", i.Root.layersDir(), SandboxRelease)
	} else if i.Release != "" {
		v.add("--ro-bind", i.Release, SandboxRelease)
	}
	if i.Root != nil && i.Root.IsFirst && i.wholeProc() == machineProc {
		v.add("--bind", "/proc", machineProc)
	}
	for _, own := range i.Own {
		v.add("--bind", filepath.Join(i.Data, own), filepath.Join(SandboxRelease, own))
	}
	v.add("--bind", i.Data, SandboxData)
	for _, dir := range v.readOnly {
		v.add("--remount-ro", dir)
	}
	return v
}

func (v *view) add(options ...string) { v.options = append(v.options, options...) }

// enter makes a directory the working directory. In place of one that the program could write, it takes one with links to the same entries.
func (v *view) enter(dir string) {
	const standIn = "/run/stead-workdir"
	v.workingDir = dir
	if slices.Contains(inMemory, dir) {
		v.workingDir = standIn
	}
	v.add("--dir", v.workingDir)
	linked := make(map[string]bool)
	for _, path := range v.shown {
		rest, isInside := strings.CutPrefix(path, dir+"/")
		name, _, _ := strings.Cut(rest, "/")
		if isInside && v.workingDir == standIn && !linked[name] {
			linked[name] = true
			v.add("--symlink", filepath.Join(dir, name), filepath.Join(standIn, name))
		}
	}
}

// lacks reports whether the sandbox does not have a path yet, and may have it.
func (v *view) lacks(path string) bool {
	return !isBelow(path, v.shown...) && !isBelow(path, v.hidden...) && !isBelow(path, SandboxData, "/proc")
}

func (v *view) show(real string) {
	if v.lacks(real) {
		v.add("--ro-bind", real, real)
		v.shown = append(v.shown, real)
	}
}

// showLinks adds the symbolic links by which a path leads to its file.
func (v *view) showLinks(path string) {
	for link, target := range linksOf(path) {
		if v.lacks(link) {
			v.add("--symlink", target, link)
			v.shown = append(v.shown, link)
		}
	}
}

// linksOf yields the symbolic links by which a path leads to its file, with their targets.
func linksOf(path string) iter.Seq2[string, string] {
	return func(yield func(link, target string) bool) {
		path, _ := filepath.Abs(path)
		left := strings.Split(path, "/")
		for dir, links := "/", 0; len(left) > 0 && links < linksMax; {
			next := filepath.Join(dir, left[0])
			target, err := os.Readlink(next)
			left = left[1:]
			if err != nil {
				dir = next
				continue
			}
			if !yield(next, target) {
				return
			}
			left, links = append(strings.Split(target, "/"), left...), links+1
			if filepath.IsAbs(target) {
				dir = "/"
			}
		}
	}
}

// hide covers the hidden directories. Of a hidden file it covers the directory, and mounts the rest of that again: a mount on the file
// itself would end when the file is replaced, as a key is when its certificate is renewed.
func (v *view) hide() {
	var covered []string
	for _, path := range v.hidden {
		if info, err := os.Stat(path); err == nil && isBelow(path, v.shown...) {
			if !info.IsDir() {
				path = filepath.Dir(path)
			}
			covered = append(covered, path)
		}
	}
	slices.Sort(covered)
	for _, dir := range slices.Compact(covered) {
		if isBelow(filepath.Dir(dir), v.hidden...) {
			continue
		}
		v.add("--tmpfs", dir)
		v.readOnly = append(v.readOnly, dir)
		entries, _ := os.ReadDir(dir) // what cannot be listed stays out of reach
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			if isBelow(path, v.hidden...) {
				continue
			} else if target, err := os.Readlink(path); err == nil {
				v.add("--symlink", target, path)
			} else {
				v.add("--ro-bind-try", path, path)
			}
		}
	}
}
