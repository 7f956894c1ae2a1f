package image

import (
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/stead-io/stead/internal/layer"
)

// linksMax is how many symbolic links Linux follows in a path.
const linksMax = 40

// links follows the symbolic links of an image that is not unpacked. It reads the layers from the highest one down, each at most once,
// and only as far as a path needs.
type links struct {
	source   *Source
	progress func(bytes int)
	listings []listing // the highest layer first
}

// listing says what one layer does to absolute paths.
type listing struct {
	targets map[string]string // of all its paths; empty for those that are no symbolic links
	hides   map[string]bool   // the lower layers show nothing at such a path, nor below it
}

// follow returns an absolute path without its links. The path need not exist.
func (l *links) follow(name string) (string, error) {
	place, left := "/", strings.Split(name, "/")
	for count := 0; len(left) > 0; {
		next := path.Join(place, left[0])
		left = left[1:]
		target, err := l.targetOf(next)
		if err != nil {
			return "", err
		}
		if target == "" {
			place = next
			continue
		}
		count++
		if count > linksMax {
			return "", fmt.Errorf("it leads through more than %d symbolic links", linksMax)
		}
		if path.IsAbs(target) {
			place = "/"
		}
		left = append(strings.Split(target, "/"), left...)
	}
	return place, nil
}

// targetOf returns "" unless a path is a symbolic link.
func (l *links) targetOf(name string) (string, error) {
	count := len(l.source.layers)
	for depth := range count {
		if depth == len(l.listings) {
			next, err := l.list(count - 1 - depth)
			if err != nil {
				return "", fmt.Errorf("layer %d of %d: %w", count-depth, count, err)
			}
			l.listings = append(l.listings, next)
		}
		target, exists := l.listings[depth].targets[name]
		if exists || l.listings[depth].covers(name) {
			return target, nil
		}
	}
	return "", nil
}

func (l *links) list(index int) (listing, error) {
	found := listing{targets: map[string]string{"/": ""}, hides: make(map[string]bool)}
	err := l.source.Read(index, l.progress, func(archive io.Reader) error {
		return layer.NewReader(archive, l.source.Image.Layers[index].Digest).Each(func(entry layer.Entry) error {
			found.add(entry)
			return l.source.ctx.Err()
		})
	})
	return found, err
}

func (l listing) add(entry layer.Entry) {
	name := path.Join("/", entry.Path)
	switch entry.Kind {
	case layer.Directory, layer.File:
		l.targets[name] = ""
	case layer.Symlink:
		l.targets[name] = entry.Target
	case layer.HardLink:
		l.targets[name] = l.targets["/"+entry.Target]
	}
	if entry.Kind != layer.Directory {
		l.hides[name] = true
	}
}

// covers reports whether the layer hides what the lower ones have at a path.
func (l listing) covers(name string) bool {
	for ; name != "/"; name = path.Dir(name) {
		if l.hides[name] {
			return true
		}
	}
	return false
}
