package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/client"
	"github.com/stead-io/stead/cmd/stead/backup"
)

// eraseAgain erases the keys that a backup has brought back. kept are the slots that clients have written since an earlier run.
func eraseAgain(s *clientCommand, path string, kept []api.Slot) error {
	s.command.SetContext(client.WithIfMatch(client.WithIdempotencyKey(s.command.Context(), ""), 0))
	erased, err := erasedAfter(s, path)
	if err != nil || len(erased) == 0 {
		return err
	}
	back, err := existingOf(s, erased)
	if err != nil || len(back) == 0 {
		return err
	}
	var keys []string
	for _, key := range back {
		if slices.Contains(kept, key.Slot) {
			return advisedError{fmt.Errorf("key %s is either from the backup or new", printableKey(key.Key)), "to replace its slot, add --over"}
		}
		keys = append(keys, key.Key)
	}
	run := &erasing{clientCommand: s, line: newProgressLine(s.command.ErrOrStderr()), all: len(keys)}
	defer run.line.end()
	for some := range slices.Chunk(keys, erasuresAtOnce) {
		if err := errors.Join(run.start(some), run.await()); err != nil {
			return err
		}
	}
	run.line.end()
	s.say("erased again: %s that the backup has from before an erasure, such as %s; see stead ring history", plural(len(keys), "key"), printableKey(keys[0]))
	return nil
}

// erasedAfter returns the records of the erasures that a backup lacks, by their hashes.
func erasedAfter(s *clientCommand, path string) (map[string]api.ErasedKey, error) {
	manifest, err := backup.Read(path)
	if err != nil {
		return nil, err
	}
	list, err := s.ErasedKeys(s.command.Context(), nil)
	if api.CodeOf(err) == api.CodeNotFound { // the members are of an earlier version, and keep no records
		return nil, nil
	}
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

// existingOf returns the records whose keys exist, with their names.
func existingOf(s *clientCommand, erased map[string]api.ErasedKey) (existing []api.ErasedKey, err error) {
	if err := nameKeys(s, erased); err != nil {
		return nil, err
	}
	for _, record := range erased {
		key, err := api.DecodeKey(record.Key)
		if err != nil || len(key) == 0 { // it has no state
			continue
		}
		if _, err := s.Key(s.command.Context(), key); err == nil {
			existing = append(existing, record)
		} else if api.CodeOf(err) != api.CodeKeyUnknown {
			return nil, err
		}
	}
	return existing, nil
}

// nameKeys looks among all keys for those of which the records have only the hash.
func nameKeys(s *clientCommand, erased map[string]api.ErasedKey) error {
	hasNameless := false
	for _, record := range erased {
		hasNameless = hasNameless || record.Key == ""
	}
	if !hasNameless {
		return nil
	}
	view, err := s.Ring(s.command.Context())
	if err != nil {
		return err
	}
	page, err := s.manyKeys(client.KeyQuery{Order: api.KeysBySlot})
	if err == nil && len(page.Missing) > 0 {
		err = fmt.Errorf("cannot list all keys: %s", page.Missing[0].Reason)
	}
	for _, listed := range page.Keys {
		key, _ := api.DecodeKey(listed.Key) // manyKeys has read it
		if record, is := erased[api.HashErased(view.Settings, key)]; is {
			record.Key = listed.Key
			erased[record.Hash] = record
		}
	}
	return err
}
