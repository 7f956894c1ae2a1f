package fsm

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/archives"
)

// Members of different versions write the same snapshot of a state.
func TestPartsKeepTheirPlacesInASnapshot(t *testing.T) {
	h := usedCluster(t)
	h.must(archives.SetRebuild{Rebuild: &api.ArchiveRebuild{Archive: firstArchive}})
	encoded := encode(t, h.state)
	_, body, _ := bytes.Cut(encoded, []byte("\n"))
	decoder, names := json.NewDecoder(bytes.NewReader(body)), ""
	for _, err := decoder.Token(); err == nil && decoder.More(); err = decoder.Decode(new(json.RawMessage)) {
		name, _ := decoder.Token()
		names += " " + name.(string)
	}
	if !strings.Contains(names, " keys limits has_key_records erasures rebuild jobs archives placement") {
		t.Errorf("the snapshot has%s", names)
	}
	decoded, err := DecodeState(bytes.NewReader(encoded))
	if err != nil || !bytes.Equal(encode(t, decoded), encoded) {
		t.Errorf("the snapshot has lost something, or: %v", err)
	}
}

// Package json would leave out a part whose name another field has, and report no error.
func TestPartsHaveNamesOfTheirOwn(t *testing.T) {
	taken := make(map[string]bool)
	for field := range reflect.TypeFor[snapshotDocument]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if taken[name] {
			t.Errorf("%s needs another name in JSON than %q", field.Name, name)
		}
		taken[name] = true
	}
}
