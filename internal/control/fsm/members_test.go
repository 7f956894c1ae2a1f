package fsm

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/stead-io/stead/api"
)

func TestRequestedAndForgottenMembers(t *testing.T) {
	h := newHistory(t)
	h.must(Level{Level: 2})
	h.must(Member{ID: "c1-a", Name: "c1"})
	h.must(Member{ID: "c2-a", Name: "c2"})
	h.must(RequestMember{Name: "c4", On: true})
	h.must(RequestMember{Name: "c4", On: true}) // no effect
	h.refuse(api.CodeInvalid, RequestMember{Name: "not a name", On: true})
	h.refuse(api.CodeMemberNameKnown, RequestMember{Name: "c2", On: true})
	h.refuse(api.CodeMemberNameKnown, RequestMember{Name: "c2", Replaces: "c1-a", On: true})
	h.refuse(api.CodeMemberBusy, RequestMember{Name: "c4", Replaces: "c1-a", On: true})
	h.must(RequestMember{Name: "c2", Replaces: "c2-a", On: true})
	h.refuse(api.CodeMemberBusy, RequestMember{Name: "c5", Replaces: "c2-a", On: true})
	if want := []RequestedMember{{Name: "c4"}, {Name: "c2", Replaces: "c2-a"}}; !reflect.DeepEqual(h.state.RequestedMembers, want) {
		t.Fatalf("got %+v", h.state.RequestedMembers)
	}
	restored, err := DecodeState(bytes.NewReader(encode(t, h.state)))
	if err != nil || !reflect.DeepEqual(restored.RequestedMembers, h.state.RequestedMembers) {
		t.Fatalf("from a snapshot: %+v, %v", restored, err)
	}
	h.refuse(api.CodeMemberNameKnown, Member{ID: "c2-b", Name: "c2"})
	h.must(ForgetMember{ID: "c2-a"})
	h.must(Member{ID: "c2-b", Name: "c2"})
	h.must(RequestMember{Name: "c2"})
	h.must(RequestMember{Name: "c2"}) // withdrawn already
	for _, name := range []string{"d1", "d2", "d3", "d4", "d5", "d6"} {
		h.must(RequestMember{Name: name, On: true})
	}
	h.refuse(api.CodeMembersFull, RequestMember{Name: "d7", On: true})
}
