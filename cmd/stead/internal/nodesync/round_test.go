package nodesync

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
)

const removeAfter = 10 * time.Minute

// story runs rounds one after another. Something listens at every address, so no check helps.
type story struct {
	*model
	rules decide.Rules
}

func newStory(t *testing.T, onDown api.OnDown, list string) *story {
	s := &story{model: newModel(t), rules: decide.Rules{OnDown: onDown, RemoveAfter: removeAfter}}
	s.run(answerOf(list))
	return s
}

// answerOf returns the answer for a list such as "a=1 b=2 c=?". A number stands for an address, and ? for one that is not known.
func answerOf(list string) (answer decide.Answer) {
	for word := range strings.FieldsSeq(list) {
		id, number, _ := strings.Cut(word, "=")
		if number == "?" {
			answer.Unresolved = append(answer.Unresolved, api.NodeID(id))
		} else {
			answer.Servers = append(answer.Servers, decide.Server{ID: api.NodeID(id), Address: "10.0.0." + number + ":80"})
		}
	}
	return answer
}

func (s *story) run(answer decide.Answer) decide.Plan {
	s.t.Helper()
	done := s.round(answer, s.rules)
	s.lead(func(string) bool { return true })
	return done
}

// expect runs a round, and a second one that must do nothing. words are parts of the notes and problems; without words, there are none.
func (s *story) expect(list, steps string, words ...string) {
	s.t.Helper()
	s.expectOf(answerOf(list), steps, words...)
}

func (s *story) expectOf(answer decide.Answer, steps string, words ...string) {
	s.t.Helper()
	done := s.run(answer)
	var got []string
	for _, step := range done.Steps {
		got = append(got, fmt.Sprint(step.Action, " ", step.Node))
	}
	said := strings.Join(slices.Concat(done.Notes, done.Problems), "\n")
	lacksWord := slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(said, word) })
	if strings.Join(got, ", ") != steps || lacksWord || len(words) == 0 && said != "" {
		s.t.Errorf("%v: got %q and %q, want %q and %q", answer, got, said, steps, words)
	}
	if again := s.run(answer); len(again.Steps) > 0 {
		s.t.Errorf("%v: a second round takes the steps %v", answer, again.Steps)
	}
}

func (s *story) owners() []ring.NodeIndex { return s.state.Ring().Table().Owners }

func (s *story) expectOwners(want []ring.NodeIndex) {
	s.t.Helper()
	if !slices.Equal(s.owners(), want) || slices.Contains(want, ring.NoNode) {
		s.t.Error("the nodes have other slots than before")
	}
}

func TestServersKeepTheirSlots(t *testing.T) {
	for _, onDown := range []api.OnDown{api.OnDownReset, api.OnDownWait} {
		s := newStory(t, onDown, "a=1 b=2 c=3")
		before := s.owners()
		s.expect("a=4 b=2 c=3", "move a")
		s.expect("a=2 b=4 c=3", "move a, move b") // a swap
		s.expect("a=4 b=3 c=2", "move a, move b, move c")
		s.expect("a=3 b=5 c=2", "move b, move a") // b leaves first
		s.expectOwners(before)
	}
}

func TestGoneAndBack(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3")
	before := s.owners()
	s.expect("a=1 b=2", "drain c")
	s.now = s.now.Add(removeAfter - time.Second)
	s.expect("a=1 b=2", "")
	s.expect("a=1 b=2 c=7", "move c, undrain c")
	s.expectOwners(before)
	s.expect("a=1 b=2", "drain c")
	s.now = s.now.Add(removeAfter)
	s.expect("", "", "lists no server")
	s.expect("a=1 b=2 c=?", "")
	s.expect("a=1 b=2", "remove c")
}

func TestOperatorsDrainStays(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3 d=4")
	s.must(ringstate.Drain{Node: "c", On: true})
	s.expect("a=1 b=2", "drain d", "stead nodes remove c")
	s.must(ringstate.Drain{Node: "d", On: true}) // after the command's own drain
	s.now = s.now.Add(removeAfter)
	s.expect("a=1 b=2", "", "stead nodes remove c", "stead nodes remove d")
	s.expect("a=1 b=2 c=5 d=4", "move c")

	s.must(ringstate.Maintenance{Node: "b", For: api.Duration(time.Hour)})
	s.expect("a=1 c=5 d=4", "")
}

func TestWaitingNodeIsNotDrained(t *testing.T) {
	s := newStory(t, "", "a=1 b=2 c=3")
	before := s.owners()
	s.now = s.now.Add(removeAfter)
	s.expect("a=1 b=2", "", "stead nodes drain c && stead nodes remove c")
	s.expect("a=1 b=2 d=3", "add d", "stead nodes drain c")
	if status := s.state.Nodes.Get("c").Status; status != api.NodeDown {
		t.Errorf("c is %s, so its keys reach the server of d", status)
	}
	s.expect("a=1 b=2 c=3", "update c", "stead nodes drain d")
	if c, d := s.state.Nodes.Get("c"), s.state.Nodes.Get("d"); c.Status != api.NodeUp || d.Status != api.NodeDown {
		t.Errorf("c is %s, and d is %s", c.Status, d.Status)
	}
	s.expectOwners(before)
}

func TestAddressOfAGoneServerIsReused(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3")
	s.expect("a=1 b=2 d=3", "add d, drain c")
	s.expect("a=1 b=2 c=4 d=3", "move c, undrain c")
	s.expect("a=1 b=2 c=3 d=3", "", "lists both") // a stale record
}

func TestLossOfMoreThanHalf(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3 d=4")
	s.expect("a=1", "", "3 of 4 nodes are gone")
	s.expect("w=1 x=2 y=3 z=4", "", "4 of 4") // new names would take the nodes down
	s.expect("a=1 b=2", "drain c, drain d")
	s.now = s.now.Add(removeAfter)
	s.expect("e=5 f=6 g=7", "add e, add f, add g", "2 of 2") // the new nodes do not outvote the operator
	s.rules.AllowsLoss = true
	s.expect("", "", "lists no server")
	s.expect("e=5 f=6 g=7", "update e, update f, update g, drain a, drain b, remove c, remove d")
}

func TestReplacementOneByOne(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2")
	s.expect("b=2 c=3", "add c, drain a")
	s.expect("c=3 d=4", "add d, drain b")
	s.expect("d=4 e=5", "add e, drain c")
	s.expect("e=5 f=6", "add f, drain d")
}

func TestOtherNodesStay(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2")
	s.must(ringstate.Register{Registration: api.Registration{ID: "mine", Address: "10.0.0.8:80", Lease: api.LeaseNone}})
	s.must(ringstate.Register{Registration: api.Registration{
		ID: "theirs", Address: "10.0.0.9:80", Lease: api.LeaseNone, OnDown: api.OnDownReset, Meta: map[string]string{api.MetaSource: "another"},
	}})
	s.expect("a=1 b=2", "")
	s.expect("a=9 b=2 mine=3 c=4", "add c", "node theirs has the address of a", "node mine was not made from")
}

func TestFlagsReachTheNodes(t *testing.T) {
	s := newStory(t, "", "a=1")
	s.rules = decide.Rules{Check: &api.Check{HTTP: "/healthz"}, OnDown: api.OnDownReset}
	s.expect("a=1", "update a")
	s.rules = decide.Rules{H2C: true}
	s.expect("a=1", "move a")
	if r := s.state.Nodes.Get("a").Registration; r.Address != "h2c://10.0.0.1:80" || r.Check.HTTP != "/healthz" || r.OnDown != api.OnDownReset {
		t.Errorf("a has %+v", r)
	}
}

func TestOneKindOfAddressIsNotKnown(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2")
	both := answerOf("a=1 b=2")
	both.Servers = append(both.Servers, decide.Server{ID: "six", Address: "[fd00::1]:80"})
	s.expectOf(both, "add six")
	s.expectOf(decide.Answer{Servers: both.Servers[2:], LacksIPv4: true}, "")
	s.expectOf(decide.Answer{Servers: both.Servers[:1], LacksIPv6: true}, "drain b")
}

func TestHostGetsASecondPort(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2")
	at := func(ports ...uint16) decide.Answer {
		answer := answerOf("b=2")
		addTarget(&answer, "a", ports, netip.MustParseAddr("10.0.0.1"), nil)
		return answer
	}
	s.expectOf(at(81), "move a")
	s.expectOf(at(80, 81), "add a-80")
	s.expectOf(at(80), "drain a")
}
