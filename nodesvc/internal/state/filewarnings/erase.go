package filewarnings

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/durable"
)

// asideForm matches what AsideName returns, and the files that SQLite keeps beside such a one.
var asideForm = regexp.MustCompile(`^((.*)\.(\d{8}T\d{6})\.([a-z2-7]{8}))(-journal|-wal|-shm)?$`)

// Owner says from where the files of a key are set aside.
type Owner struct {
	// Path is the key's file or, if it ends with a slash, its directory. Empty: the key can have no files.
	Path string
	// Root is the beginning of Path that was left out for AsideName.
	Root string
}

func (o Owner) has(path string) bool {
	return path == o.Path || strings.HasSuffix(o.Path, "/") && strings.HasPrefix(path+"/", o.Path)
}

// hasName goes by the path in the name of a file that was set aside. If that was shortened, it may not tell.
func (o Owner) hasName(name string) (has, isCertain bool) {
	if len(name) <= asideNameMax {
		path, err := url.PathUnescape(name)
		return err == nil && o.has(o.Root+path), true
	}
	own, front := url.PathEscape(strings.TrimPrefix(o.Path, o.Root)), name[:asideNameMax/2]
	switch {
	case !strings.HasSuffix(o.Path, "/"):
		has = len(own) > asideNameMax && strings.HasPrefix(own, front) && strings.HasSuffix(own, name[len(front)+1:])
		return has, !has
	case len(own) <= len(front):
		return strings.HasPrefix(front, own), true
	default:
		return strings.HasPrefix(own, front), !strings.HasPrefix(own, front)
	}
}

// Erase removes the files that were set aside from a key, and their warnings. It returns an error for a file that may be another key's.
func (l *List) Erase(owner Owner) error {
	entries, err := os.ReadDir(l.config.Aside)
	if owner.Path == "" || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	origins, removed := l.origins(), make(map[string]bool)
	for _, entry := range entries {
		parts := asideForm.FindStringSubmatch(entry.Name())
		if parts == nil {
			continue
		}
		path := filepath.Join(l.config.Aside, entry.Name())
		escaped, _ := cutLife(parts[2])
		has, isCertain := owner.hasName(escaped)
		if origin := origins[parts[1]]; !isCertain && origin != "" {
			has, isCertain = owner.has(origin), true
		}
		if !isCertain {
			err = errors.Join(err, fmt.Errorf("%s may be a file of the key: delete it, or move it away", path))
		} else if has {
			failure := os.RemoveAll(path)
			removed[path], err = failure == nil, errors.Join(err, failure)
		}
	}
	if len(removed) == 0 {
		return err
	}
	l.Drop(func(w api.FileWarning) bool { return removed[w.KeptAt] })
	return errors.Join(err, durable.SyncNames(l.config.Aside))
}

// origins returns from where files were set aside, by their names, as far as warnings tell.
func (l *List) origins() map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	origins := make(map[string]string)
	for _, e := range l.files.entries {
		if e.KeptAt != "" && e.Path != e.KeptAt {
			origins[filepath.Base(e.KeptAt)] = e.Path
		}
	}
	return origins
}
