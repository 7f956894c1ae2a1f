package fsm

import (
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/tenants"
)

// TestKeyRecords: nodes of earlier versions, which name no kind, can join until a node needs records that they cannot read.
func TestKeyRecords(t *testing.T) {
	upgraded := func(r ringstate.Register) ringstate.Register {
		return ringstate.Register{Registration: r.Registration.WithKind(api.KindKV)}
	}
	h := managed(t, 2)
	h.must(upgraded(onDisk("n1", 7501, 'a', 1)))
	h.must(onDisk("n2", 7502, 'a', 1))
	h.refuse(api.CodeUnsupported, tenants.AllowKeyRecords{})
	h.must(upgraded(onDisk("n2", 7502, 'a', 2)))
	h.must(tenants.AllowKeyRecords{})
	h.refuse(api.CodeServiceMismatch, onDisk("n2", 7502, 'a', 3))
	h.refuse(api.CodeServiceMismatch, onDisk("n3", 7503, 'a', 1))
	h.must(upgraded(onDisk("n3", 7503, 'a', 1)))

	restored := managed(t, 2)
	restored.restoreState(h.state)
	restored.refuse(api.CodeServiceMismatch, onDisk("n4", 7504, 'a', 1))
}
