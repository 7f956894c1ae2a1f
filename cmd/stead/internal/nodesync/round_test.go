package nodesync

import (
	"errors"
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
	s := &story{model: newModel(t, api.ReadingLevel), rules: decide.Rules{OnDown: onDown, RemoveAfter: removeAfter}}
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
	s.expect("a=1 b=2", "unlist c, drain d", "stead nodes remove c")
	s.must(ringstate.Drain{Node: "d", On: true}) // after the command's own drain
	s.now = s.now.Add(removeAfter)
	s.expect("a=1 b=2", "", "stead nodes remove c", "stead nodes remove d")
	s.expect("a=1 b=2 c=5 d=4", "move c, relist d")

	s.must(ringstate.Maintenance{Node: "b", For: api.Duration(time.Hour)})
	s.expect("a=1 c=5 d=4", "unlist b")
}

func TestWaitingNodeIsNotDrained(t *testing.T) {
	s := newStory(t, "", "a=1 b=2 c=3")
	before := s.owners()
	s.now = s.now.Add(removeAfter)
	s.expect("a=1 b=2", "unlist c", "stead nodes drain c && stead nodes remove c")
	s.expect("a=1 b=2 d=3", "add d", "stead nodes drain c")
	if status := s.state.Nodes.Get("c").Status; status != api.NodeDown {
		t.Errorf("c is %s, so its keys reach the server of d", status)
	}
	s.expect("a=1 b=2 c=3", "update c, unlist d", "stead nodes drain d")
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
	s.expect("a=1", "unlist b, unlist c, unlist d", "3 of 4 nodes are gone")
	s.expect("w=1", "unlist a", "3 of 4") // the new name would take a node down
	s.expect("a=1 b=2", "relist a, relist b, drain c, drain d")
	s.expect("a=1 b=2 c=3 d=4", "undrain c, undrain d")
	s.expect("e=5", "add e, unlist a, unlist b, unlist c, unlist d", "3 of 4") // a second run is no confirmation
	s.rules.AllowsLoss = true
	s.expect("", "", "lists no server")
	s.expect("e=5", "drain a, drain b, drain c, drain d")
}

// TestReplacementAtOnce: the old servers keep their slots only until the first new one has passed its check.
func TestReplacementAtOnce(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3 d=4")
	s.expect("e=5 f=6", "add e, add f, drain a, drain b, drain c, drain d")
	s.expectServing("e f")
}

// expectServing compares the nodes that are not down and have slots.
func (s *story) expectServing(want string) {
	s.t.Helper()
	var got []string
	for _, node := range s.state.Nodes.List() {
		if node.Status != api.NodeDown && s.state.Slots.Held()[node.Index] > 0 {
			got = append(got, string(node.ID()))
		}
	}
	if strings.Join(got, " ") != want {
		s.t.Errorf("%q serve, want %q", got, want)
	}
}

func TestOnlyTheSourceBringsAServerBack(t *testing.T) {
	s := newStory(t, api.OnDownWait, "a=1 b=2")
	before := s.owners()
	s.expect("a=1", "unlist b", "its slots wait")
	s.expectServing("a b")
	s.lead(func(address string) bool { return address != "10.0.0.2:80" })
	s.expect("a=1", "", "its slots wait") // a stranger passes the check
	s.expectServing("a")
	s.expect("a=1 b=2", "relist b")
	s.expectServing("a b")
	s.expectOwners(before)
}

// podsOf is answerOf for a source that knows every pod, with those that get no requests.
func podsOf(list string, others map[string]decide.Fate) decide.Answer {
	answer := answerOf(list)
	answer.Others = make(map[decide.Place]decide.Fate)
	for word, fate := range others {
		pod := answerOf(word).Servers[0]
		answer.Others[decide.Place{ID: pod.ID, IP: netip.MustParseAddrPort(pod.Address).Addr()}] = fate
	}
	return answer
}

func TestEndOfPodsIsEvidence(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3 d=4")
	unready := map[string]decide.Fate{"b=2": decide.Missing, "c=3": decide.Missing, "d=4": decide.Missing}
	s.expectOf(podsOf("a=1", unready), "unlist b, unlist c, unlist d", "3 of 4")
	s.expectOf(podsOf("a=1", map[string]decide.Fate{"b=2": decide.Stopping}), "drain b, drain c, end c, drain d, end d")
	s.expectServing("a")
	s.expectOf(podsOf("", nil), "drain a, end a, end b")
	s.expectServing("")
	s.now = s.now.Add(removeAfter)
	s.expectOf(podsOf("", nil), "remove b, remove c, remove d")
	s.run(podsOf("e=1", nil)) // takes the slots that a has kept
	s.expectOf(podsOf("e=1", nil), "remove a")
	s.expectServing("e")

	s = newStory(t, api.OnDownWait, "a=1 b=2")
	before := s.owners()
	s.expectOf(podsOf("a=1", map[string]decide.Fate{"b=2": decide.Stopping}), "unlist b", "its slots wait")
	s.expectOf(podsOf("a=1", map[string]decide.Fate{"b=7": decide.Missing}), "end b", "its slots wait") // the next pod with that name
	s.expectServing("a")
	s.expectOf(podsOf("a=1 b=7", nil), "move b")
	s.expectServing("a b")
	s.expectOwners(before)
}

func TestSamples(t *testing.T) {
	s := newStory(t, api.OnDownReset, "a=1 b=2 c=3 d=4")
	s.rules.MissingFor = time.Minute
	sample := func(list string) decide.Answer { return decide.Answer{Servers: answerOf(list).Servers, IsSample: true} }
	version, newest := s.state.Version(), s.state.History().NewestChange()
	for _, list := range []string{"a=1", "b=2 c=3", "d=4", "a=1", "b=2 c=3", "d=4", "a=1 b=2 c=3"} {
		s.expectOf(sample(list), "")
		s.now = s.now.Add(20 * time.Second)
	}
	if s.state.Version() != version || s.state.History().NewestChange() != newest {
		t.Errorf("samples have led to version %s and change %d", s.state.Version(), s.state.History().NewestChange())
	}
	s.now = s.now.Add(40 * time.Second)
	s.expectOf(sample("a=1 b=2"), "drain d")
	s.lead(func(address string) bool { return address != "10.0.0.3:80" })
	s.expectOf(sample("a=1 b=2"), "drain c")

	s.expectOf(sample("a=1"), "")
	failing := sourceFunc(func() (decide.Answer, error) { return decide.Answer{}, errors.New("timeout") })
	if _, err := (Syncer{Source: failing, Members: s.model, WatchedSince: &s.watchedSince}).Round(t.Context()); err == nil {
		t.Error("a failed reading is no error")
	}
	s.now = s.now.Add(time.Minute)
	s.expectOf(sample("a=1"), "") // the time without readings does not count
	s.now = s.now.Add(time.Minute)
	s.expectOf(sample("a=1"), "drain b")
}

func TestOneReadingIsOneChange(t *testing.T) {
	var answer decide.Answer
	for i := range 200 {
		answer.Servers = append(answer.Servers, decide.Server{ID: api.NodeID(fmt.Sprint("s", 100+i)), Address: fmt.Sprintf("10.0.0.%d:80", i+1)})
	}
	s := newStory(t, api.OnDownWait, "")
	s.run(answer)
	changes, _ := s.state.Past().Changes(api.ChangeFilter{Node: "s299"}, 0, 10)
	if s.state.History().NewestChange() != 2 || len(changes) != 1 || !strings.HasSuffix(changes[0].Cause(), "register s107, and 192 more") {
		t.Errorf("the newest change is %d, and the last server has %v", s.state.History().NewestChange(), changes)
	}
	if held := s.state.Slots.Held(); len(held) != len(answer.Servers) {
		t.Errorf("%d nodes have slots", len(held))
	}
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
	s.rules.Plain = true
	s.expect("a=1", "move a")
	if r := s.state.Nodes.Get("a").Registration; r.Address != "http+h2c://10.0.0.1:80" || r.Check.HTTP != "/healthz" || r.OnDown != api.OnDownReset {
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
