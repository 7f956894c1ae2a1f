package safedir

import (
	"path"
	"strings"
)

const (
	// linksMax is how many symbolic links Linux follows in a path.
	linksMax = 40
	// stepsMax is how many names a link may lead through. Each costs time, so a longer way counts as leading outside.
	stepsMax = 600
)

// LeadsOutside reports whether the symbolic link at a path below a directory leads to outside of it, also by way of other links. dir is
// absolute, or empty if the directory may be anywhere. targetOf returns the target of a path below it, or "" if that is no link.
func LeadsOutside(dir, name string, targetOf func(name string) string) bool {
	if dir == "" {
		dir = "/\x00" // no link can name it, and so return to it
	}
	at, left := path.Join(dir, path.Dir(name)), []string{path.Base(name)}
	for links, steps := 0, 0; len(left) > 0; steps++ {
		if steps > stepsMax {
			return true
		}
		next, target := path.Join(at, left[0]), ""
		if below, isBelow := strings.CutPrefix(next, dir+"/"); isBelow && left[0] != ".." {
			target = targetOf(below)
		}
		if left = left[1:]; target == "" {
			at = next
			continue
		}
		if left, links = append(strings.Split(target, "/"), left...), links+1; links > linksMax {
			return false // it leads nowhere
		} else if path.IsAbs(target) {
			at = "/"
		}
	}
	return !strings.HasPrefix(at+"/", dir+"/")
}
