package openapi

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stead-io/stead/tests/internal/contract"
	"github.com/stead-io/stead/tests/tier"
)

// TestExtremeValues sends every operation its examples with special values in each parameter and field. What the member accepts must be
// valid by the document, and so must every response, also those of later reads. If it fails for a new field, either refuse the value,
// or add the field to constraints.
func TestExtremeValues(t *testing.T) {
	tier.Long(t)
	doc := generate(t)
	checker := contractOf(t, doc)
	for i, o := range operations {
		t.Run(o.id, func(t *testing.T) {
			t.Parallel()
			r := &trial{operation: o, earlier: operations[:i], doc: checker, left: doc.variantsOf(t, o), failed: map[string]bool{}}
			for len(r.left) > 0 {
				before := len(r.left)
				if !t.Run("", r.run) && len(r.left) == before {
					return
				}
			}
		})
	}
}

// trial sends the variants of one operation.
type trial struct {
	operation
	earlier []operation
	doc     *contract.Document
	left    []variant
	failed  map[string]bool // the fields and reads that have been reported
}

// run starts a cluster, and sends variants until one may have been refused because of an earlier one, as with a name that is taken.
func (r *trial) run(t *testing.T) {
	s, isChanged := r.prepare(t), false
	for ; len(r.left) > 0; r.left = r.left[1:] {
		v := r.left[0]
		if r.open && !r.allows(v) { // Stead's own processes send these reports, and members ignore what they do not know
			continue
		}
		r.beat(s)
		sent := s.perform(r.operation, v.apiRequest)
		isUsedUp := sent.status() == http.StatusConflict || sent.status() == http.StatusNotFound
		if isUsedUp && isChanged {
			return
		}
		err := sent.checkResponse(r.doc)
		if !v.isEmpty {
			err = sent.check(r.doc)
		}
		r.report(t, v, v.field, sent, err)
		if sent.isAccepted() && r.method() != http.MethodGet {
			isChanged = true
			r.read(t, s, v)
		}
	}
}

// prepare starts a cluster in the state that the examples of the operation meet.
func (r *trial) prepare(t *testing.T) stage {
	s := startStage(t, r.stageKind())
	for _, o := range r.earlier {
		if o.stageKind() != r.stageKind() || o.method() == http.MethodGet {
			continue
		}
		for _, request := range o.requests {
			if request.status < http.StatusBadRequest {
				r.beat(s)
				s.perform(o, request)
			}
		}
		settle(s.member, o)
	}
	return s
}

// beat keeps n1 up, and says that it enforces all limits. Writes would otherwise wait until it has learned of them.
func (r *trial) beat(s stage) {
	if !r.managed {
		s.send(http.MethodPost, apiRequest{path: "/v1/nodes/n1/beat", body: `{"enforces":"programs"}`})
	}
}

func (r *trial) allows(v variant) bool {
	return r.doc.CheckRequest(httptest.NewRequest(r.method(), v.path, nil), []byte(v.body)) == nil
}

// read checks the reads that may return what a write has stored: those with its tag, and the history.
func (r *trial) read(t *testing.T, s stage, after variant) {
	for _, o := range operations {
		isRelated := o.tag == r.tag || o.id == "listChanges"
		hasItsNode := o.node == nil || slices.Equal(slices.Sorted(maps.Keys(o.node)), slices.Sorted(maps.Keys(r.node)))
		if o.method() != http.MethodGet || !isRelated || !hasItsNode {
			continue
		}
		o.node = nil // it keeps the responses of the write
		sent := s.perform(o, o.requests[0])
		r.report(t, after, o.id, sent, sent.checkResponse(r.doc))
	}
}

func (r *trial) report(t *testing.T, v variant, subject string, sent exchange, err error) {
	t.Helper()
	if err != nil && !r.failed[subject] {
		r.failed[subject] = true
		t.Errorf("%s %.40s: %.300v\n%s", v.field, v.change, err, sent)
	}
}

// TestReadsOfAnEmptyCluster finds lists that are null instead of empty.
func TestReadsOfAnEmptyCluster(t *testing.T) {
	doc, s := contractOf(t, generate(t)), startStage(t, stagePlain)
	for _, o := range operations {
		if o.method() != http.MethodGet || o.node != nil {
			continue
		}
		sent := s.perform(o, o.requests[0])
		if err := sent.checkResponse(doc); err != nil {
			t.Errorf("%s: %v", sent, err)
		}
	}
}
