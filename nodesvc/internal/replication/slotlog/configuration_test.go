package slotlog

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ownership"
)

// configOf returns a configuration of these nodes. primary is the position of the primary, -1 if there is none.
func configOf(epoch api.Epoch, primary int, nodes ...api.NodeID) ownership.Config[api.Replica] {
	config := ownership.Config[api.Replica]{Epoch: epoch}
	for _, node := range nodes {
		config.ISR = append(config.ISR, api.Replica{Node: node, Store: api.StoreID(strings.Repeat("a", 32))})
	}
	if primary >= 0 {
		config.Primary = config.ISR[primary]
	}
	return config
}

// Meta is decoded as it was encoded.
func TestMetaRoundTrip(t *testing.T) {
	f := func(meta Meta) {
		t.Helper()
		value := appendMeta(nil, &meta)
		if got, err := readMeta(value); err != nil || !reflect.DeepEqual(got, meta) {
			t.Errorf("got %+v, %v; want %+v", got, err, meta)
		}
	}
	history := []ownership.EpochStart{{Epoch: 3, Start: 1}, {Epoch: 8, Start: 15}}
	f(Meta{})
	f(Meta{AdoptedEpoch: 9, History: history, HasState: true})
	f(Meta{AdoptedEpoch: 9, History: history, Config: configOf(9, 0, "n1")})
	f(Meta{AdoptedEpoch: 9, HasState: true, Config: configOf(9, 2, "n1", "n2", "n3")})
	f(Meta{AdoptedEpoch: 9, Config: configOf(9, -1, "n1")})
}

// Earlier versions wrote no configuration. Such a meta is read with an empty one.
func TestMetaWithoutConfiguration(t *testing.T) {
	value := make([]byte, metaHeadSize)
	binary.BigEndian.PutUint64(value, 7)
	value[metaHeadSize-1] = 1
	if got, err := readMeta(value); err != nil || !reflect.DeepEqual(got, Meta{AdoptedEpoch: 7, HasState: true}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// Truncated and invalid values are refused.
func TestMalformedMeta(t *testing.T) {
	valid := appendMeta(nil, &Meta{AdoptedEpoch: 9, Config: configOf(9, 0, "n1")})
	for size := range valid {
		if _, err := readMeta(valid[:size]); err == nil {
			t.Errorf("%d of %d bytes were accepted", size, len(valid))
		}
	}
	f := func(what string, at int, b byte) {
		t.Helper()
		value := append([]byte(nil), valid...)
		value[at] = b
		if _, err := readMeta(value); err == nil {
			t.Errorf("%s was accepted", what)
		}
	}
	f("an unknown flag", metaHeadSize-1, 4)
	f("a primary that is not in the in-sync set", metaHeadSize, 1)
	f("an empty in-sync set", metaHeadSize+1, 0)
	f("a name longer than the value", metaHeadSize+2, 200)
}

// A meta that is accepted is the same after it was written and read again.
func FuzzReadMeta(f *testing.F) {
	f.Add(appendMeta(nil, &Meta{AdoptedEpoch: 9, HasState: true, Config: configOf(9, 1, "n1", "n2")}))
	f.Fuzz(func(t *testing.T, value []byte) {
		meta, err := readMeta(value)
		if err != nil {
			return
		}
		if again, err := readMeta(appendMeta(nil, &meta)); err != nil || !reflect.DeepEqual(again, meta) {
			t.Errorf("%x was read as %+v, after writing it as %+v, %v", value, meta, again, err)
		}
	})
}
