//go:build e2e && linux

package damage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/stead-io/stead/tests/cluster"
)

// errFlushed says that the damage would hit a file that Pebble only keeps to use its room again. The cell gets another trial.
var errFlushed = errors.New("the log with the last writes was flushed just before")

// target is a file that a trial damages.
type target struct {
	kind   *kind
	root   string // the machine's directory
	key    string // whose file it is, if any
	copies []fileCopy

	path    string   // from the damage on
	links   []string // the base names of its hard links
	content []byte   // just before it
	err     error    // why the damage could not be done
}

type fileCopy struct {
	path    string
	content []byte
	changed time.Time
}

// saveCopies keeps the files of the target's kind, as a backup does.
func (g *target) saveCopies() {
	for _, name := range g.kind.find(g.root, g.key) {
		path := filepath.Join(g.root, name)
		info, statErr := os.Stat(path)
		if content, err := os.ReadFile(path); err == nil && statErr == nil {
			g.copies = append(g.copies, fileCopy{path, content, info.ModTime()})
		}
	}
}

// choose picks one of the files of the kind: the newest that has the aim, or else the newest with content. Among tables and markers, the
// newest is no better than another one.
func (g *target) choose(d damage, random *rand.Rand) (content []byte, err error) {
	names := g.kind.find(g.root, g.key)
	if g.kind.is(immutable) && !g.kind.is(replayed) || g.kind.is(empty|disposable) {
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	}
	for _, name := range slices.Backward(names) {
		path := filepath.Join(g.root, name)
		found, err := os.ReadFile(path)
		if d == older && g.olderCopy(path, found) == nil {
			continue
		}
		if hasAim := bytes.Contains(found, []byte(g.kind.aim)); err == nil && (len(content) == 0 || hasAim && len(found) > 0) {
			if g.path, content = path, found; hasAim && len(found) > 0 {
				break
			}
		}
	}
	if len(names) == 0 && len(g.copies) > 0 && g.kind.is(whileOpen) {
		g.path = g.copies[0].path
	} else if g.path == "" {
		return nil, fmt.Errorf("there is no file %s that %s can damage", g.kind.path, d)
	} else if g.kind.is(flushed) && g.path != filepath.Join(g.root, names[len(names)-1]) {
		return nil, errFlushed
	}
	return content, nil
}

func (g *target) findLinks() {
	chosen, err := os.Stat(g.path)
	if err != nil || !g.kind.is(bulky) {
		return
	}
	for _, name := range walk(g.root) {
		if info, err := os.Stat(filepath.Join(g.root, name)); err == nil && os.SameFile(info, chosen) {
			g.links = append(g.links, filepath.Base(name))
		}
	}
}

// places returns where the damage hits: in a row near the middle, at the aim, or else anywhere near the middle.
func (g *target) places(random *rand.Rand) (places []int) {
	middle := len(bytes.TrimRight(g.content, "\x00")) * (40 + random.IntN(30)) / 100 // zeros at the end are reserved room
	if g.kind.aim == rowStart {
		if next := bytes.Index(g.content[middle:], []byte(rowStart)); next >= 0 {
			return []int{middle + next + len(rowStart)}
		}
	}
	for from := 0; g.kind.aim != "" && (len(places) == 0 || g.kind.is(copiesPages)); {
		next := bytes.Index(g.content[from:], []byte(g.kind.aim))
		if next < 0 {
			break
		}
		from += next + len(g.kind.aim)
		places = append(places, from-2)
	}
	if len(places) == 0 {
		return []int{middle}
	}
	return places
}

// vandal damages files.
type vandal struct {
	disk       *cluster.VolatileDisk
	readErrors readErrors
	random     *rand.Rand
}

func (v *vandal) harm(targets []*target, d damage) {
	for _, g := range targets { // all first, because they may share a directory
		g.content, g.err = g.choose(d, v.random)
		g.findLinks()
	}
	var removed []string
	for _, g := range targets {
		switch dir := g.directory(); {
		case g.err != nil:
		case d != removal:
			g.err = v.harmFile(g, d)
		case !slices.ContainsFunc(removed, func(gone string) bool { return strings.HasPrefix(dir+"/", gone+"/") }):
			removed, g.err = append(removed, dir), removeSlowly(dir)
		}
	}
}

// directory is what rm -rf gets.
func (g *target) directory() string {
	if above, _, found := strings.Cut(g.kind.path, "/KEY"); found && g.kind.is(directory) {
		return filepath.Join(g.root, strings.TrimSuffix(above, `/\d+`))
	}
	return filepath.Dir(g.path)
}

func (v *vandal) harmFile(g *target, d damage) error {
	content := g.content
	if d == deletion {
		return os.Remove(g.path)
	} else if d == older {
		c := g.olderCopy(g.path, content)
		return errors.Join(os.WriteFile(g.path, c.content, 0o600), os.Chtimes(g.path, c.changed, c.changed))
	}
	if len(content) == 0 {
		return fmt.Errorf("%s is empty", g.path)
	}
	places := g.places(v.random)
	file, err := os.Open(g.path)
	if err != nil {
		return err
	}
	defer file.Close()
	switch d {
	case flip:
		for _, at := range places {
			err = cmp.Or(err, v.rot(file, at, []byte{v.flipped(content[at])}))
		}
		return err
	case zero:
		for _, at := range places {
			at -= at % cluster.BlockSize
			err = cmp.Or(err, v.rot(file, at, make([]byte, min(cluster.BlockSize, len(content)-at))))
		}
		return err
	case truncation:
		return os.Truncate(g.path, int64(places[0]))
	default:
		return v.readErrors.fail(file)
	}
}

// flipped returns a byte with another bit. A tab never becomes a carriage return, because a JSON file would then say the same as before.
func (v *vandal) flipped(sound byte) byte {
	wrong := sound ^ 1<<v.random.IntN(3)
	if sound == '\t' && wrong == '\r' {
		return sound ^ 1
	}
	return wrong
}

// rot changes bytes on the disk. If the kernel keeps the page because a process is using it, rot changes the page too.
func (v *vandal) rot(file *os.File, at int, wrong []byte) error {
	if err := v.disk.Rot(file, int64(at), wrong); err != nil {
		return err
	}
	seen := make([]byte, len(wrong))
	if _, err := file.ReadAt(seen, int64(at)); err != nil && err != io.EOF || bytes.Equal(seen, wrong) {
		return err
	}
	writable, err := os.OpenFile(file.Name(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer writable.Close()
	mapped, err := unix.Mmap(int(writable.Fd()), 0, at+len(wrong), unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	copy(mapped[at:], wrong)
	return unix.Munmap(mapped)
}

// olderCopy returns the newest copy of a file that differs from its content, or nil.
func (g *target) olderCopy(path string, content []byte) *fileCopy {
	for _, c := range slices.Backward(g.copies) {
		if c.path == path && !bytes.Equal(c.content, content) {
			return &c
		}
	}
	return nil
}

// removeSlowly is rm -rf on a slow disk, so that a sidecar sees a large directory half removed.
func removeSlowly(dir string) error {
	if len(walk(dir)) >= manyKeys {
		removeInOrder(dir)
	}
	err := os.RemoveAll(dir)
	for attempt := 1; errors.Is(err, unix.ENOTEMPTY) && attempt < attempts; attempt++ { // a program has made a file meanwhile
		err = os.RemoveAll(dir)
	}
	if errors.Is(err, unix.ENOTEMPTY) {
		return nil // rm would leave the directory too
	}
	return err
}

func removeInOrder(path string) {
	entries, _ := os.ReadDir(path) // a file has none
	for _, entry := range entries {
		removeInOrder(filepath.Join(path, entry.Name()))
	}
	_ = os.Remove(path) // a sidecar may have been faster
	time.Sleep(time.Millisecond)
}
