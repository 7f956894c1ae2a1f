package fsm

import (
	"fmt"
	"slices"

	"github.com/stead-io/stead/api"
)

// Raft's configuration says which members take part in the control plane. The state only records which data directory
// a member's name belongs to, and which members operators have requested.

// requestedMembersMax limits how many members can be requested at once.
const requestedMembersMax = 7

// Member records that a member took part in the control plane. Its name belongs to its data directory (the ID) until a
// ForgetMember.
type Member struct {
	ID   api.MemberID `json:"id"`
	Name string       `json:"name"`
}

func (c Member) apply(t *txn) *api.Problem {
	for _, known := range t.state.Members {
		if known.ID == c.ID {
			return nil
		}
		if known.Name == c.Name {
			return api.NewProblem(api.CodeMemberNameKnown, "member %s has another data directory", c.Name)
		}
	}
	t.state.Members = append(slices.Clone(t.state.Members), c)
	return nil
}

// ForgetMember frees the name of a member that no longer takes part.
type ForgetMember struct {
	ID api.MemberID `json:"id"`
}

func (c ForgetMember) apply(t *txn) *api.Problem {
	t.state.Members = slices.DeleteFunc(slices.Clone(t.state.Members), func(known Member) bool { return known.ID == c.ID })
	return nil
}

// RequestMember requests a new member, which the leader then adds step by step. With On false it withdraws the request,
// because the member takes part now or is no longer wanted.
type RequestMember struct {
	Name string `json:"name"`
	// Replaces is the member to remove once the new one has a vote, or empty.
	Replaces api.MemberID `json:"replaces,omitempty"`
	On       bool         `json:"on"`
}

// RequestedMember is a member that was requested and does not take part yet.
type RequestedMember struct {
	Name     string       `json:"name"`
	Replaces api.MemberID `json:"replaces,omitempty"`
}

func (c RequestMember) apply(t *txn) *api.Problem {
	if err := api.ValidateMemberName(c.Name); err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("name")
	}
	others := slices.DeleteFunc(slices.Clone(t.state.RequestedMembers), func(r RequestedMember) bool { return r.Name == c.Name })
	if !c.On {
		t.state.RequestedMembers = others
		return nil
	}
	if problem := c.check(&t.state, others); problem != nil {
		return problem
	}
	if len(others) == len(t.state.RequestedMembers) {
		t.state.RequestedMembers = append(others, RequestedMember{Name: c.Name, Replaces: c.Replaces})
	}
	return nil
}

// check refuses a request that conflicts with a member or another request. Repeating a request is allowed.
// Whether the member to replace takes part is not checked here, because the state does not hold Raft's configuration.
func (c RequestMember) check(s *State, others []RequestedMember) *api.Problem {
	for _, known := range s.Members {
		if known.Name == c.Name && known.ID != c.Replaces {
			return api.NewProblem(api.CodeMemberNameKnown, "the name %s belongs to member %s", c.Name, known.ID).InField("name").
				WithNext("if its disk is lost: stead members replace %s %s", c.Name, c.Name)
		}
	}
	if known, found := s.RequestedMember(c.Name); found && known.Replaces != c.Replaces {
		return api.NewProblem(api.CodeMemberBusy, "%s was already requested, as the replacement of %q", c.Name, known.Replaces).InField("replaces").
			WithNext("withdraw that first: stead members remove %s", c.Name)
	}
	for _, other := range others {
		if other.Replaces != "" && other.Replaces == c.Replaces {
			return api.NewProblem(api.CodeMemberBusy, "%s was already requested as the replacement of %s", other.Name, other.Replaces).InField("replaces").
				WithNext("withdraw that first: stead members remove %s", other.Name)
		}
	}
	if len(others) >= requestedMembersMax {
		return api.NewProblem(api.CodeMembersFull, "%d members were already requested", len(others))
	}
	return nil
}

// RequestedMember returns the request for a name.
func (s *State) RequestedMember(name string) (RequestedMember, bool) {
	for _, requested := range s.RequestedMembers {
		if requested.Name == name {
			return requested, true
		}
	}
	return RequestedMember{}, false
}

func (s *State) checkMembers() error {
	ids, names, requests := map[api.MemberID]bool{}, map[string]bool{}, map[string]bool{}
	for _, member := range s.Members {
		if ids[member.ID] || names[member.Name] {
			return fmt.Errorf("member %s %s is recorded twice", member.ID, member.Name)
		}
		ids[member.ID], names[member.Name] = true, true
	}
	for _, requested := range s.RequestedMembers {
		if requests[requested.Name] {
			return fmt.Errorf("member %s is requested twice", requested.Name)
		}
		requests[requested.Name] = true
	}
	return nil
}
