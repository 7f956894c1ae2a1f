package backups

import (
	"fmt"
	"maps"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/internal/backup"
	"github.com/stead-io/stead/cmd/stead/internal/cli/connection"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/commands/alarms"
	"github.com/stead-io/stead/cmd/stead/internal/commands/keys"
)

// eraseAgain erases the keys that a backup has brought back, and reports whether a node or the archive has yet to confirm one. kept are the
// slots that clients have written since an earlier run.
func (f *restoreFlags) eraseAgain(s *connection.Session, path string, kept []api.Slot) (waits bool, err error) {
	s.Command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(s.Context(), ""), 0))
	back, err := f.erasedButExisting(s, path)
	if err != nil || len(back) == 0 {
		return false, err
	}
	var encoded []string
	for _, key := range back {
		if slices.Contains(kept, key.Slot) {
			return false, exit.WithAdvice(fmt.Errorf("key %s is either from the backup or new", output.PrintableKey(key.Key)), "to replace its slot, add --replace")
		}
		encoded = append(encoded, key.Key)
	}
	erasures, err := keys.Erase(s, encoded)
	if err != nil {
		return false, err
	}
	s.Out.Say("erased again: %s that the backup has from before an erasure, such as %s; see stead ring history",
		output.Plural(len(encoded), "key"), output.PrintableKey(encoded[0]))
	return slices.ContainsFunc(erasures, func(e api.Erasure) bool { return e.Status == api.ErasureWaiting }), nil
}

// erasedAfter returns the records of the erasures that a backup lacks, by their hashes.
func erasedAfter(s *connection.Session, path string) (map[string]api.ErasedKey, error) {
	manifest, err := backup.Read(path)
	if err != nil {
		return nil, err
	}
	list, err := s.Client.ErasedKeys(s.Context(), nil)
	erased := make(map[string]api.ErasedKey)
	for _, record := range list.Keys {
		if int(record.Slot) >= len(manifest.Slots) {
			continue
		}
		if state := manifest.Slots[record.Slot]; state.Seq > 0 && (api.LogPosition{Epoch: state.Epoch, Seq: state.Seq}).Before(record.Position) {
			erased[record.Hash] = record
		}
	}
	return erased, err
}

// erasedButExisting returns the records of the erasures that a backup lacks and whose keys exist now, with their names.
func (f *restoreFlags) erasedButExisting(s *connection.Session, path string) (existing []api.ErasedKey, err error) {
	erased, err := erasedAfter(s, path)
	if err == nil {
		err = f.nameKeys(s, erased)
	}
	if err != nil {
		return nil, err
	}
	for _, record := range erased {
		key, err := api.DecodeKey(record.Key)
		if err != nil || len(key) == 0 { // it has neither state nor alarms
			continue
		}
		if _, err := s.Client.Key(s.Context(), key); err == nil {
			existing = append(existing, record)
		} else if api.CodeOf(err) != api.CodeKeyUnknown {
			return nil, err
		}
	}
	return existing, nil
}

// nameKeys looks among all keys with state or alarms for those of which the records have only the hash.
func (f *restoreFlags) nameKeys(s *connection.Session, erased map[string]api.ErasedKey) error {
	if !slices.ContainsFunc(slices.Collect(maps.Values(erased)), func(record api.ErasedKey) bool { return record.Key == "" }) {
		return nil
	}
	view, err := s.Client.Ring(s.Context())
	if err != nil {
		return err
	}
	name := func(encoded string) {
		key, _ := api.DecodeKey(encoded) // a node has encoded it
		if record, is := erased[api.HashErased(view.Settings, key)]; is {
			record.Key = encoded
			erased[record.Hash] = record
		}
	}
	page, err := keys.ListAll(s, client.KeyQuery{Order: api.KeysBySlot})
	if err != nil {
		return err
	} else if len(page.Missing) > 0 {
		return fmt.Errorf("cannot list all keys: %s", page.Missing[0].Reason)
	}
	for _, listed := range page.Keys {
		name(listed.Key)
	}
	return alarms.VisitKeys(f.connection, s, name)
}
