package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

// members parses a list of members. In "c1* c2! c3? c4~ c5#", c1 is the leader, c2 is dead, c3 has no vote, c4 lags behind and c5 is
// unreachable.
func members(text string) []Member {
	var list []Member
	for word := range strings.FieldsSeq(text) {
		name := strings.TrimRight(word, "*!?~#")
		dead := strings.Contains(word, "!")
		member := Member{
			ID: api.MemberID(name), Name: strings.TrimSuffix(name, "'"), Voter: !strings.Contains(word, "?"),
			Leader: strings.Contains(word, "*"), Alive: !dead, KeepsUp: !dead && !strings.Contains(word, "~"), HasState: true,
			Unreachable: strings.Contains(word, "#"),
		}
		if dead {
			member.Silent = time.Hour
		}
		list = append(list, member)
	}
	return list
}

func recorded(list []Member) (records []Record) {
	for _, member := range list {
		if !slices.ContainsFunc(records, func(r Record) bool { return r.Name == member.Name }) {
			records = append(records, Record{ID: member.ID, Name: member.Name})
		}
	}
	return records
}

func describe(step Step) string {
	switch {
	case step.Add != nil:
		return "add " + string(step.Add.ID)
	case step.Promote != "":
		return "promote " + string(step.Promote)
	case step.Remove != "":
		return "remove " + string(step.Remove)
	case step.Transfer != "":
		return "transfer " + string(step.Transfer)
	case step.HandOver != "":
		return "hand over to " + string(step.HandOver)
	case step.Fulfilled != "":
		return "fulfilled " + step.Fulfilled
	case step.Record != nil:
		return "record " + string(step.Record.ID)
	default:
		return "forget " + string(step.Forget)
	}
}

func TestNext(t *testing.T) {
	f := func(list string, edit func(*View), want string) {
		t.Helper()
		view := View{Members: members(list), Level: 2}
		view.Records = recorded(view.Members)
		edit(&view)
		got := "nothing"
		if step, due := Next(view); due {
			got = describe(step)
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", list, got, want)
		}
	}
	add := func(v *View) { v.Requests = []MemberRequest{{Name: "c4"}} }
	replace := func(old api.MemberID) func(*View) {
		return func(v *View) { v.Requests = []MemberRequest{{Name: "c4", Replaces: old}} }
	}
	withCandidates := func(edit func(*View), levels ...int) func(*View) {
		return func(v *View) {
			edit(v)
			for i, level := range levels {
				v.Candidates = append(v.Candidates, Candidate{ID: api.MemberID(fmt.Sprint("c4-", i)), Name: "c4", Level: level})
			}
		}
	}
	none := func(*View) {}
	f("c1* c2 c3", none, "nothing")
	f("c1* c2 c3", func(v *View) { v.Records = v.Records[:2] }, "record c3")
	f("c1* c2", func(v *View) { v.Records = append(v.Records, Record{"c3", "c3"}) }, "forget c3")
	f("c1* c2 c3", add, "nothing")
	f("c1* c2 c3", withCandidates(none, 2), "nothing") // not requested
	f("c1* c2 c3", withCandidates(add, 2), "add c4-0")
	f("c1* c2 c3", withCandidates(add, 2, 2), "nothing") // ambiguous
	f("c1* c2 c3", withCandidates(add, 1), "nothing")    // does not support the level
	f("c1* c2 c3 c4?", none, "nothing")                  // the request was withdrawn
	f("c1* c2 c3 c4?", add, "promote c4")
	f("c1* c2 c3 c4?~", add, "nothing")
	f("c1* c2 c3 c4?!", add, "nothing")
	f("c1* c2 c3 c4?", func(v *View) { add(v); v.Members[3].HasState = false }, "nothing")
	f("c1* c2 c3 c4", add, "fulfilled c4")
	f("c1* c2 c3! c4", replace("c3"), "remove c3")
	f("c1* c2! c3! c4", replace("c3"), "remove c3")
	f("c1* c2! c3 c4", replace("c3"), "remove c3")
	f("c1* c2! c3 c4!", replace("c3"), "nothing") // only one of three voters would be alive
	f("c1* c2 c3 c4", replace("c1"), "transfer c4")
	f("c1* c2 c3 c4~", replace("c1"), "transfer c2")
	f("c1* c2~ c3~ c4~", replace("c1"), "nothing")
	f("c1* c2 c4", replace("c3"), "fulfilled c4")
	f("c1* c2! c2'?", func(v *View) { v.Requests = []MemberRequest{{Name: "c2", Replaces: "c2"}} }, "promote c2'")
	f("c1* c2! c2' c3", func(v *View) { v.Requests = []MemberRequest{{Name: "c2", Replaces: "c2"}} }, "remove c2")
	f("c1* c2' c3", func(v *View) {
		v.Records[1].ID, v.Requests = "c2", []MemberRequest{{Name: "c2", Replaces: "c2"}}
	}, "forget c2")
	f("c1*# c2 c3", none, "hand over to c2")
	f("c1*# c2# c3", add, "hand over to c3")
	f("c1*# c2# c3!", none, "nothing")
	f("c1* c2# c3", none, "nothing")

	dead := func(v *View) { v.DeadAfter = time.Minute }
	f("c1* c2 c3 c4 c5!", none, "nothing")
	f("c1* c2 c3 c4 c5!", dead, "remove c5")
	f("c1* c2 c3 c4! c5!", dead, "remove c4")
	f("c1* c2 c3! c4! c5!", dead, "nothing") // two of four are not a majority
	f("c1* c2 c3!", dead, "nothing")         // only two would remain
	f("c1* c2 c3 c4!", dead, "remove c4")
	f("c1* c2 c3~ c4!", dead, "nothing")    // c3 may be receiving a snapshot
	f("c1* c2 c3 c4! c5?", dead, "nothing") // c5 is being added
	f("c1* c2 c3 c4!", func(v *View) { dead(v); add(v) }, "fulfilled c4")
	f("c1* c2 c3 c4!", func(v *View) { v.DeadAfter = 2 * time.Hour }, "nothing")
}

// TestStepsKeepAMajority applies random requests, failures and restarts to a model of the control plane. After every step, a
// majority must be alive; the leader must never be removed; and the automatic removal of dead members must leave at least
// three. In the end all members are alive, and all requests must be fulfilled.
func TestStepsKeepAMajority(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		m := newModel(t, random)
		for range 150 {
			m.randomEvent()
			m.step()
		}
		m.settle()
	}
}

type model struct {
	t      *testing.T
	random *rand.Rand
	view   View
	next   int // number of the next directory
}

func newModel(t *testing.T, random *rand.Rand) *model {
	m := &model{t: t, random: random, next: 10, view: View{Members: members("c1* c2 c3"), Level: 2}}
	if random.IntN(2) == 0 {
		m.view.DeadAfter = time.Minute
	}
	return m
}

func (m *model) countVoters() (alive, voters int) {
	for _, member := range m.view.Members {
		if member.Voter {
			voters++
			if member.Alive {
				alive++
			}
		}
	}
	return alive, voters
}

// randomEvent changes a random member. It keeps a majority alive, because without one there is no leader.
func (m *model) randomEvent() {
	v := &m.view
	place := m.random.IntN(len(v.Members))
	member := &v.Members[place]
	switch m.random.IntN(7) {
	case 0: // fails
		if alive, voters := m.countVoters(); !member.Leader && member.Alive && (!member.Voter || alive-1 > voters/2) {
			member.Alive, member.KeepsUp, member.Silent = false, false, time.Hour
		}
	case 1: // restarts
		member.Alive, member.Silent = true, 0
	case 2: // catches up
		member.KeepsUp, member.HasState = member.Alive, true
	case 3: // lags behind
		member.KeepsUp = member.Leader
	case 4: // is elected
		if member.Alive && member.Voter {
			m.elect(member.ID)
		}
	case 5:
		m.request(fmt.Sprint("d", m.random.IntN(4)), member.ID)
	case 6:
		m.startCandidate()
	}
}

func (m *model) elect(id api.MemberID) {
	for i := range m.view.Members {
		m.view.Members[i].Leader = m.view.Members[i].ID == id
		m.view.Members[i].KeepsUp = m.view.Members[i].KeepsUp || m.view.Members[i].Leader
	}
}

func (m *model) request(name string, old api.MemberID) {
	replaces := ""
	if m.random.IntN(2) == 0 {
		replaces = string(old)
	}
	id, settled, problem := m.view.Resolve(name, replaces)
	taken := slices.ContainsFunc(m.view.Requests, func(r MemberRequest) bool { return r.Name == name || id != "" && r.Replaces == id })
	if problem == nil && !settled && !taken {
		m.view.Requests = append(m.view.Requests, MemberRequest{Name: name, Replaces: id})
	}
}

// startCandidate starts a process for the first requested member that has none.
func (m *model) startCandidate() {
	for _, request := range m.view.Requests {
		_, added := m.view.Newcomer(request)
		_, waits := m.view.Candidate(request.Name)
		if !added && !waits {
			m.next++
			m.view.Candidates = append(m.view.Candidates, Candidate{ID: api.MemberID(fmt.Sprint(request.Name, "-", m.next)), Name: request.Name, Level: 2})
			return
		}
	}
}

// step carries out the next step and checks the invariants. It returns false if there is none.
func (m *model) step() bool {
	v := &m.view
	step, due := Next(*v)
	if !due {
		return false
	}
	_, before := m.countVoters()
	place := slices.IndexFunc(v.Members, func(member Member) bool { return member.ID == step.Promote || member.ID == step.Remove })
	switch {
	case step.Add != nil:
		v.Candidates = slices.DeleteFunc(v.Candidates, func(c Candidate) bool { return c.ID == step.Add.ID })
		v.Members = append(v.Members, Member{ID: step.Add.ID, Name: step.Add.Name, Alive: true})
	case step.Promote != "":
		v.Members[place].Voter = true
	case step.Remove != "":
		if v.Members[place].Leader {
			m.t.Fatalf("the leader would remove itself: %+v", v)
		}
		if requested := slices.ContainsFunc(v.Requests, func(r MemberRequest) bool { return r.Replaces == step.Remove }); !requested && before-1 < 3 {
			m.t.Fatalf("an automatic removal leaves %d voters", before-1)
		}
		v.Members = slices.Delete(v.Members, place, place+1)
	case step.Transfer != "":
		m.elect(step.Transfer)
	case step.Fulfilled != "":
		v.Requests = slices.DeleteFunc(v.Requests, func(r MemberRequest) bool { return r.Name == step.Fulfilled })
	case step.Record != nil:
		v.Records = append(v.Records, *step.Record)
	default:
		v.Records = slices.DeleteFunc(v.Records, func(r Record) bool { return r.ID == step.Forget })
	}
	if alive, voters := m.countVoters(); alive <= voters/2 || len(v.Members) > MembersMax+1 {
		m.t.Fatalf("after %s, %d of %d voters are alive, and there are %d members", describe(step), alive, voters, len(v.Members))
	}
	return true
}

// settle makes all members alive and up to date, and takes all steps. Then all requests must be fulfilled.
func (m *model) settle() {
	const stepsMax = 200
	for range stepsMax {
		for i := range m.view.Members {
			m.view.Members[i].Alive, m.view.Members[i].KeepsUp, m.view.Members[i].HasState, m.view.Members[i].Silent = true, true, true, 0
		}
		m.startCandidate()
		if !m.step() {
			break
		}
	}
	if len(m.view.Requests) > 0 || len(m.view.Records) != len(m.view.Members) {
		m.t.Fatalf("some requests are not fulfilled: %+v", m.view)
	}
}

func TestCatchUpTracker(t *testing.T) {
	start := time.Unix(0, 0)
	tracker := NewCatchUpTracker()
	at := func(seconds float64, applied, leader uint64, want bool) {
		t.Helper()
		tracker.Record("c4", applied, leader, start.Add(time.Duration(seconds*float64(time.Second))))
		if got := tracker.CaughtUp("c4"); got != want {
			t.Errorf("after %v s: caught up %v, want %v", seconds, got, want)
		}
	}
	at(0, 0, 1000, false)
	at(1, 500, 2000, false)
	at(5, 900, 5000, false)  // the first round takes longer than RoundMax
	at(6, 1000, 6000, false) // it ends; the next one ends at 6000
	at(8, 6000, 7000, false) // one short round
	at(9, 7000, 8000, true)  // two short rounds
	at(14, 7500, 9000, false)
}

func TestStalledMemberIsNoPartOfAMajority(t *testing.T) {
	members := []Member{
		{ID: "c1", Voter: true, Alive: true, IsStalled: true},
		{ID: "c2", Voter: true, Alive: true},
		{ID: "c3", Voter: true, Alive: true},
	}
	if problem := CheckRemoval(members, "c2"); problem == nil || problem.Code != api.CodeQuorumAtRisk {
		t.Errorf("removing a sound member: %v", problem)
	}
	if problem := CheckRemoval(members, "c1"); problem != nil {
		t.Errorf("removing the stalled member: %v", problem)
	}
}
