package replication

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/replication/peer"
	"github.com/stead-io/stead/nodesvc/internal/replication/slotlog"
)

// Envelopes are in logs, so their bytes must stay as they are.
func TestEnvelope(t *testing.T) {
	origin := Origin{Requests: []string{"a", "bc"}, Deletes: true}
	wrapped := wrap(recordAlarms, []byte("key"), origin, []byte("record"))
	stamp(wrapped, time.UnixMicro(258))
	if want := "\x02\x02\x00\x00\x00\x00\x00\x00\x01\x02\x00\x03key\x02\x01a\x02bcrecord"; string(wrapped) != want {
		t.Errorf("got %q, want %q", wrapped, want)
	}
	e, err := unwrap(slotlog.Entry{Kind: recordEnveloped, Record: wrapped})
	if err != nil || e.kind != recordAlarms || e.micros != 258 || string(e.key) != "key" || !reflect.DeepEqual(e.origin(), origin) {
		t.Errorf("%+v, %v", e, err)
	}
}

func TestLargestEnvelopeFitsAFrame(t *testing.T) {
	origin := Origin{Requests: slices.Repeat([]string{strings.Repeat("r", RequestLengthMax)}, 2*RequestsMax)}
	wrapped := wrap(recordService, make([]byte, api.KeyLengthMax), origin, nil)
	e, err := unwrap(slotlog.Entry{Kind: recordEnveloped, Record: wrapped})
	if err != nil || len(e.origin().Requests) != RequestsMax || len(wrapped)+RecordSizeMax+framePayloadMax > peer.FrameMax {
		t.Errorf("%d bytes, %d requests: %v", len(wrapped), len(e.origin().Requests), err)
	}
}

func FuzzEnvelope(f *testing.F) {
	f.Add(wrap(recordService, []byte("key"), Origin{Requests: []string{"id"}, Continues: true}, []byte("record")))
	f.Fuzz(func(t *testing.T, raw []byte) {
		e, err := unwrap(slotlog.Entry{Kind: recordEnveloped, Record: raw})
		if err != nil || len(e.key) > api.KeyLengthMax {
			return
		}
		if again := wrap(e.kind, e.key, e.origin(), e.record); !bytes.Equal(again[envelopeKeyAt:], raw[envelopeKeyAt:]) {
			t.Errorf("%q became %q", raw, again)
		}
	})
}
