package databases

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/sqlite/dbpath"
)

// ReasonUnknown means that an export has named a key of which the cluster has nothing to export.
const ReasonUnknown Reason = "unknown"

// Selection limits an export to some keys.
type Selection struct {
	Keys [][]byte // none: all keys
	// Path takes the place of the pattern, if there is one key with one database.
	Path string
	// ChoosePattern has the export use Dir in place of a pattern: KEY.db, KEY/*.db or KEY/.
	ChoosePattern bool
	Dir           string // empty: the current directory
}

// selected returns what the selected keys have. A key that has nothing is a failure; lacks says what it has not.
func (r *run) selected(ctx context.Context, list func(context.Context, api.Slot) ([]item, error), lacks string) (items []item, err error) {
	if len(r.Keys) == 0 {
		return r.listAll(ctx, list)
	}
	keys := slices.SortedFunc(slices.Values(r.Keys), bytes.Compare)
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		if problem := r.Nodes.View().Settings.Groups.Check(key); problem != nil {
			return nil, problem
		}
		slot := r.Nodes.View().Slot(key)
		found, err := list(ctx, slot)
		if err != nil {
			return nil, fmt.Errorf("key %q: %w", key, err)
		}
		if found = slices.DeleteFunc(found, func(i item) bool { return !bytes.Equal(i.key, key) }); len(found) == 0 {
			r.result.Failed = append(r.result.Failed, Failure{Key: string(key), Reason: ReasonUnknown, Detail: "the cluster has no " + lacks + " of this key"})
		}
		items = append(items, found...)
	}
	return items, nil
}

// choosePattern sets the pattern, unless the export has one.
func (r *run) choosePattern(pattern string) (err error) {
	if r.ChoosePattern {
		r.Pattern, err = dbpath.ParsePattern(filepath.Join(r.Dir, pattern))
	}
	return err
}

// databasesPattern returns the pattern for databases that are exported without one.
func databasesPattern(items []item) string {
	if slices.ContainsFunc(items, func(i item) bool { return i.file != "" }) {
		return "{key}/*.db"
	}
	return "{key}.db"
}

// placeOf returns the path to which a database is exported.
func (r *run) placeOf(i item) (string, error) {
	if r.Path != "" {
		return r.Path, nil
	}
	return r.Pattern.Path(i.slot, i.key, i.file)
}
