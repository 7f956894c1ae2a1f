package filewarnings

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/stead-io/stead/api"
)

// Limits of the table, for each kind. Beyond filesMax it takes only the first files of a group, so that one directory with many files
// does not hide the others.
const (
	filesMax      = 1000
	filesOfGroup  = 5
	filesFinalMax = 2000
)

// entry is a warning in the table.
type entry struct {
	api.FileWarning
	added   time.Time
	repeats atomic.Uint64 // of the warning

	// The lock of the List guards these.
	lasting bool      // the file is not a temporary one: it is reported and saved
	checked time.Time // when the file was last seen
}

// location returns where the bytes of a file are. The warning ends when nothing is there.
func location(w api.FileWarning) string { return cmp.Or(w.KeptAt, w.Path) }

// entryKey identifies a warning. A file can be both unmatched and unwatched, but a kept file has one reason.
type entryKey struct {
	kind     api.FileWarningKind
	location string
}

func keyOf(w api.FileWarning) entryKey {
	if w.KeptAt != "" {
		return entryKey{api.FileSetAside, w.KeptAt}
	}
	return entryKey{w.Kind, w.Path}
}

// groupKey identifies files that probably have the same cause: those of one kind, directory and ending.
type groupKey struct {
	kind              api.FileWarningKind
	directory, ending string
}

func groupOf(w api.FileWarning) groupKey {
	if isEvent(w.Kind) {
		return groupKey{kind: w.Kind}
	}
	return groupKey{w.Kind, filepath.Dir(w.Path), filepath.Ext(w.Path)}
}

type group struct {
	files int
	more  bool // the table had no room for others
}

// table has a limited number of warnings.
type table struct {
	entries map[entryKey]*entry
	groups  map[groupKey]*group
	sizes   map[api.FileWarningKind]int
}

func newTable() table {
	return table{entries: make(map[entryKey]*entry), groups: make(map[groupKey]*group), sizes: make(map[api.FileWarningKind]int)}
}

func (t *table) find(w api.FileWarning) *entry { return t.entries[keyOf(w)] }

// add adds an entry that the table does not have, if there is room. changed says whether the report is another one now.
func (t *table) add(e *entry) (added, changed bool) {
	key, size := groupOf(e.FileWarning), t.sizes[e.Kind]
	g := cmp.Or(t.groups[key], &group{})
	if size >= filesFinalMax || size >= filesMax && g.files >= filesOfGroup {
		changed, g.more = !g.more && g.files > 0, true
		return false, changed
	}
	t.entries[keyOf(e.FileWarning)], t.groups[key] = e, g
	t.sizes[e.Kind]++
	g.files++
	return true, e.lasting
}

// remove removes an entry. It returns false if the table does not have it.
func (t *table) remove(e *entry) bool {
	if t.find(e.FileWarning) != e {
		return false
	}
	delete(t.entries, keyOf(e.FileWarning))
	t.sizes[e.Kind]--
	key := groupOf(e.FileWarning)
	if t.groups[key].files--; t.groups[key].files == 0 {
		delete(t.groups, key)
	}
	return true
}

// lasting returns the entries of files that are not temporary, the oldest first.
func (t *table) lasting() []*entry {
	entries := slices.DeleteFunc(slices.Collect(maps.Values(t.entries)), func(e *entry) bool { return !e.lasting })
	slices.SortFunc(entries, func(a, b *entry) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(location(a.FileWarning), location(b.FileWarning)))
	})
	return entries
}

// hasMore reports whether there are files like that of the entry for which the table had no room.
func (t *table) hasMore(e *entry) bool {
	return t.groups[groupOf(e.FileWarning)].more || t.sizes[e.Kind] >= filesFinalMax
}

// report counts the lasting files, and has all of them as examples: first the oldest of each group and remedy, then the others.
func (t *table) report() api.FileReport {
	type cause struct {
		group  groupKey
		remedy string
	}
	var report api.FileReport
	var others []api.FileWarning
	counts, shown := make(map[api.FileWarningKind]api.FileCount), make(map[cause]bool)
	for _, e := range t.lasting() {
		count := counts[e.Kind]
		counts[e.Kind] = api.FileCount{Kind: e.Kind, Count: count.Count + 1, More: count.More || t.hasMore(e)}
		if key := (cause{groupOf(e.FileWarning), e.Remedy}); shown[key] {
			others = append(others, e.FileWarning)
		} else {
			shown[key], report.Examples = true, append(report.Examples, e.FileWarning)
		}
	}
	report.Kinds, report.Examples = slices.Collect(maps.Values(counts)), append(report.Examples, others...)
	return report
}
