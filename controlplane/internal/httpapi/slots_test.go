package httpapi

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/ring"
	"github.com/stead-io/stead/api/slotfeed"
	"github.com/stead-io/stead/internal/control/fsm"
	"github.com/stead-io/stead/internal/control/fsm/clusterinfo"
	"github.com/stead-io/stead/internal/control/fsm/ringstate"
	"github.com/stead-io/stead/internal/control/fsm/wanttable"
	"github.com/stead-io/stead/internal/control/liveness"
	"github.com/stead-io/stead/internal/testkit/fakelog"
)

// slotServer is an API server for a managed cluster with two replicas, whose slots are on n1, n2 and n3. The test changes its state.
type slotServer struct {
	t *testing.T
	*fakeControl
	server *Server
}

func newSlotServer(t *testing.T) slotServer {
	founding := fakelog.Founding()
	founding.Level, founding.Settings.State, founding.Settings.Replicas = clusterinfo.ManagedLevel, api.StateManaged, 2
	p := &fakeControl{log: fakelog.New(t, founding)}
	for i := range 3 {
		id := fmt.Sprintf("n%d", i+1)
		p.log.Apply(ringstate.Register{Registration: api.Registration{
			ID: api.NodeID(id), Address: fmt.Sprintf("127.0.0.1:%d", i+1), State: api.StateManaged, StoreID: storeOf(id),
		}.WithDefaults()})
	}
	rows := make([]ring.NodeIndex, 2*p.State().Slots.Count())
	for i := range rows {
		rows[i] = ring.NodeIndex((i/2 + i%2) % 3)
	}
	p.log.Apply(ringstate.Want{PlanBase: p.State().Ring().PlanBase(), Want: wanttable.Pack(rows)})
	return slotServer{t, p, New(Config{Control: controlOf(p), Logger: slog.New(slog.DiscardHandler)})}
}

func storeOf(id string) api.StoreID { return api.StoreID(strings.Repeat("0"+id[1:], 16)) }

func (p *fakeControl) MoveRate(time.Time, time.Time) liveness.Pace {
	return liveness.Pace{Bytes: 700e6, BytesLeft: 300e6, Rate: 10e6, Blocked: []api.MoveBlocked{{Slot: 9, To: "n3", Reason: "full"}, {Slot: 2, To: "n1", Reason: "full"}}}
}

func (p *fakeControl) TimeLeft(_ api.ChangeID, slots int, _ time.Time) (time.Duration, bool) {
	return time.Duration(slots) * time.Second, true
}

// ask sends a request and decodes the response.
func (s slotServer) ask(method, path, body string, into any) *httptest.ResponseRecorder {
	s.t.Helper()
	recorder := httptest.NewRecorder()
	s.server.HTTP().Handler.ServeHTTP(recorder, httptest.NewRequestWithContext(s.t.Context(), method, path, strings.NewReader(body)))
	if recorder.Body.Len() > 0 {
		if err := json.Unmarshal(recorder.Body.Bytes(), into); err != nil {
			s.t.Fatalf("%s %s: %d %q", method, path, recorder.Code, recorder.Body)
		}
	}
	return recorder
}

func (s slotServer) status(id api.NodeID, status api.NodeStatus) {
	s.log.Apply(ringstate.Status{Transitions: []ringstate.Transition{{Node: id, Session: s.State().Nodes.Get(id).Session, Status: status}}})
}

// proposal returns a JSON body in which n1 removes the other replica of slot 0.
func (s slotServer) proposal(edit func(*api.SlotProposals)) string {
	config := s.State().Ring().SlotConfig(0)
	proposals := api.SlotProposals{
		Node: "n1", Session: s.State().Nodes.Get("n1").Session, Generation: 1, SlotBits: api.SlotBitsMin,
		Proposals: []api.SlotProposal{{Slot: 0, Base: config.Epoch, Kind: "shrink", Primary: "n1", ISR: config.ISR[:1], Silent: true}},
	}
	if edit != nil {
		edit(&proposals)
	}
	body, err := json.Marshal(proposals)
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.Replace(string(body), "{", `{"of_a_later_version":1,`, 1)
}

func TestSlotFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlotServer(t)
		go s.server.Run(t.Context())
		synctest.Wait()
		var whole, latest api.SlotFeed
		if got := s.ask("GET", "/v1/slots", "", &whole); got.Code != 200 || !whole.Full || len(whole.Slots) != 256 || len(whole.Nodes) != 3 {
			t.Fatalf("%d %+v", got.Code, whole)
		}
		if want := (api.SlotCursor{Generation: 1, Index: s.State().Index}); whole.Cursor != want || whole.Settings.Replicas != 2 {
			t.Errorf("the cursor is %v, want %v", whole.Cursor, want)
		}
		poll := "/v1/slots?after=" + whole.Cursor.String() + "&wait=45s"
		if got := s.ask("GET", poll, "", &latest); got.Code != 204 {
			t.Errorf("%d without a change", got.Code)
		}
		time.AfterFunc(time.Second, func() { s.status("n1", api.NodeDown) })
		start := time.Now()
		s.ask("GET", poll, "", &latest)
		if took := time.Since(start); latest.Full || len(latest.Slots) != 86 || latest.Nodes[0].Status != api.NodeDown || took != time.Second {
			t.Errorf("after %v: %d slots, full %v, nodes %+v", took, len(latest.Slots), latest.Full, latest.Nodes)
		}
		if first := latest.Slots[0]; first.Slot != 0 || first.Epoch != 2 || first.Primary != "n2" || first.Kind != "promote" {
			t.Errorf("the first is %+v", first)
		}
		var other api.SlotFeed
		if s.ask("GET", "/v1/slots?after=7-99999&wait=45s", "", &other); !other.Full || len(other.Slots) != 256 {
			t.Errorf("of another generation: full %v", other.Full)
		}
	})
}

// Nodes get the same slots in binary form, also compressed. Clients that know only JSON get that.
func TestSlotFeedInBinary(t *testing.T) {
	s := newSlotServer(t)
	var want api.SlotFeed
	s.ask("GET", slotsPath, "", &want)
	f := func(accept, encoding, media string) []byte {
		t.Helper()
		request := httptest.NewRequestWithContext(t.Context(), "GET", slotsPath, nil)
		request.Header.Set("Accept", accept)
		request.Header.Set("Accept-Encoding", encoding)
		recorder := httptest.NewRecorder()
		s.server.HTTP().Handler.ServeHTTP(recorder, request)
		if got := recorder.Header().Get("Content-Type"); got != media {
			t.Fatalf("Accept: %s gets %s, want %s", accept, got, media)
		}
		return recorder.Body.Bytes()
	}
	got, err := slotfeed.Decode(f("application/json, application/vnd.stead.slots", "", "application/vnd.stead.slots; v=1"))
	if err != nil || len(got.Slots) == 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("the binary feed is %+v, %v\nwant %+v", got, err, want)
	}
	f("application/vnd.stead.slots; v=2, application/json", "", "application/json")
	f("*/*", "", "application/json")
	f("text/html", "", "application/problem+json")
}

// TestSlotFeedCoalesces: the first change is published at once, those that follow within the window together.
func TestSlotFeedCoalesces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlotServer(t)
		go s.server.Run(t.Context())
		synctest.Wait()
		var feed api.SlotFeed
		s.ask("GET", "/v1/slots", "", &feed)
		time.Sleep(time.Second)
		go func() {
			for range 500 {
				s.status("n1", api.NodeSuspect)
				time.Sleep(time.Millisecond)
				s.status("n1", api.NodeUp)
				time.Sleep(time.Millisecond)
			}
		}()
		start, feeds := time.Now(), 0
		for time.Since(start) < 1100*time.Millisecond {
			if s.ask("GET", "/v1/slots?wait=1s&after="+feed.Cursor.String(), "", &feed).Code == 200 {
				if feeds++; feeds == 1 && time.Since(start) > time.Millisecond {
					t.Errorf("the first came after %v", time.Since(start))
				}
			}
		}
		if feeds < 8 || feeds > 12 {
			t.Errorf("1,000 changes in a second came in %d feeds", feeds)
		}
	})
}

// TestSlotFeedIsEncodedOnce: all requests with the same cursor and encoding share a body.
func TestSlotFeedIsEncodedOnce(t *testing.T) {
	s := newSlotServer(t)
	for range 3 {
		for _, coding := range []string{"gzip", ""} {
			recorder := httptest.NewRecorder()
			request := httptest.NewRequest("GET", "/v1/slots", nil)
			request.Header.Set("Accept-Encoding", coding)
			s.server.HTTP().Handler.ServeHTTP(recorder, request)
			var feed api.SlotFeed
			body := json.NewDecoder(recorder.Body)
			if recorder.Header().Get("Content-Encoding") != coding {
				t.Errorf("asked for %q, got %q", coding, recorder.Header().Get("Content-Encoding"))
			}
			if coding == "gzip" {
				unzipped, err := gzip.NewReader(recorder.Body)
				if err != nil {
					t.Fatal(err)
				}
				body = json.NewDecoder(unzipped)
			}
			if err := body.Decode(&feed); err != nil || len(feed.Slots) != 256 {
				t.Fatal(err)
			}
		}
	}
	current := s.server.slots.current.Load()
	if len(current.responses) != 2 {
		t.Errorf("%d encodings for two", len(current.responses))
	}
	for index := range uint64(2 * responsesMax) {
		if _, _, err := current.encoded(encodingKey{from: api.Version{Generation: 1, Number: index}}); err != nil {
			t.Fatal(err)
		}
	}
	if len(current.responses) != responsesMax {
		t.Errorf("%d encodings are kept", len(current.responses))
	}
}

func TestSlotFeedOfACutOffMember(t *testing.T) {
	s := newSlotServer(t)
	s.cutOff.Store(true)
	var problem api.Problem
	for _, path := range []string{"/v1/slots", "/v1/slots?after=1-1&wait=1s"} {
		if got := s.ask("GET", path, "", &problem); got.Code != 503 || problem.Code != api.CodeNoLeader {
			t.Errorf("%s: %d %+v", path, got.Code, problem)
		}
	}
	var feed api.SlotFeed
	if got := s.ask("GET", "/v1/slots?consistency=stale", "", &feed); got.Code != 200 || !feed.Full {
		t.Errorf("stale: %d", got.Code)
	}
}

// overtakenControl is a Control whose state has changed again before a request gets its response.
type overtakenControl struct{ *fakeControl }

func (p overtakenControl) Propose(ctx context.Context, origin fsm.Origin, command fsm.Command) (fsm.Result, error) {
	result, err := p.fakeControl.Propose(ctx, origin, command)
	p.log.Apply(ringstate.Drain{Node: "n3", On: true})
	return result, err
}

// TestProposalCursor: the cursor in the response is that of the configurations in it. With a later one, the node would ignore the
// updates in between, and a slot could stay where it is no longer wanted.
func TestProposalCursor(t *testing.T) {
	s := newSlotServer(t)
	s.server = New(Config{Control: controlOf(overtakenControl{s.fakeControl}), Logger: slog.New(slog.DiscardHandler)})
	before := s.State().Index
	var results api.ProposalResults
	s.ask("POST", "/v1/slots/cas", s.proposal(nil), &results)
	if want := (api.SlotCursor{Generation: 1, Index: before + 1}); results.Cursor != want || s.State().Index == want.Index {
		t.Errorf("the cursor is %v, want %v; the state is at %d", results.Cursor, want, s.State().Index)
	}
}

func TestProposeSlots(t *testing.T) {
	s := newSlotServer(t)
	body := s.proposal(nil)
	for attempt := range 2 { // a client repeats the request if the response was lost
		var verdicts api.ProposalResults
		s.ask("POST", "/v1/slots/cas", body, &verdicts)
		is := verdicts.Verdicts[0]
		if is.Refusal != "" || is.Config.Epoch != 2 || len(is.Config.ISR) != 1 || is.Config.Proposer != "n1" || verdicts.Cursor.Index != s.State().Index {
			t.Errorf("attempt %d: %+v", attempt, verdicts)
		}
	}
	var verdicts api.ProposalResults
	s.ask("POST", "/v1/slots/cas", s.proposal(func(p *api.SlotProposals) {
		stale := p.Proposals[0]
		stale.Base--
		foreign := stale
		foreign.Slot, foreign.Base = 1, 1
		p.Proposals = []api.SlotProposal{stale, foreign}
	}), &verdicts)
	if got := verdicts.Verdicts; got[0].Refusal != "" && got[0].Refusal != "stale_epoch" || got[1].Refusal != "not_primary" || got[1].Config.Primary != "n2" {
		t.Errorf("got %+v", got)
	}
	counted, metrics := prometheus.NewRegistry(), httptest.NewRecorder()
	counted.MustRegister(s.server.metrics.verdicts)
	promhttp.HandlerFor(counted, promhttp.HandlerOpts{}).ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
	for _, want := range []string{`{kind="shrink",verdict="accepted"} 3`, `{kind="shrink",verdict="not_primary"} 1`} {
		if !strings.Contains(metrics.Body.String(), "stead_control_proposals_total"+want) {
			t.Errorf("%s is not counted:\n%s", want, metrics.Body)
		}
	}
	if got := countSlotStates(s.State()); got[api.SlotMoving] != 1 || got[api.SlotSettled] != 255 {
		t.Errorf("the slots are %v", got)
	}
}

func TestProposeSlotsRefusesTheWholeRequest(t *testing.T) {
	s := newSlotServer(t)
	f := func(edit func(*api.SlotProposals), status int, code api.Code, field string) {
		t.Helper()
		var problem api.Problem
		got := s.ask("POST", "/v1/slots/cas", s.proposal(edit), &problem)
		if got.Code != status || problem.Code != code || problem.Field != field {
			t.Errorf("got %d %s %q (%s), want %d %s %q", got.Code, problem.Code, problem.Field, problem.Detail, status, code, field)
		}
	}
	before := s.State().Version()
	f(func(p *api.SlotProposals) { p.Session = "0-0" }, 409, api.CodeUnknownSession, "session")
	f(func(p *api.SlotProposals) { p.Session = "" }, 409, api.CodeUnknownSession, "session")
	f(func(p *api.SlotProposals) { p.Node = "n9" }, 404, api.CodeNodeUnknown, "")
	f(func(p *api.SlotProposals) { p.SlotBits = 12 }, 409, api.CodeRingGeometry, "slot_bits")
	f(func(p *api.SlotProposals) { p.Generation = 2 }, 409, api.CodeConflict, "generation")
	f(func(p *api.SlotProposals) { p.Proposals = nil }, 400, api.CodeInvalid, "proposals")
	f(func(p *api.SlotProposals) { p.Proposals = slices.Repeat(p.Proposals, 65) }, 400, api.CodeInvalid, "proposals")
	f(func(p *api.SlotProposals) { p.Proposals[0].Slot = 256 }, 400, api.CodeInvalid, "proposals[0].slot")
	f(func(p *api.SlotProposals) { p.Proposals[0].Kind = "force" }, 400, api.CodeInvalid, "proposals[0].kind")
	f(func(p *api.SlotProposals) { p.Proposals[0].Kind = "promote" }, 400, api.CodeInvalid, "proposals[0].kind")
	f(func(p *api.SlotProposals) { p.Proposals[0].Kind = "" }, 400, api.CodeInvalid, "proposals[0].kind")
	f(func(p *api.SlotProposals) { p.Proposals[0].ISR = nil }, 400, api.CodeInvalid, "proposals[0].isr")
	if after := s.State().Version(); after != before {
		t.Errorf("the ring went from %v to %v", before, after)
	}
}

func TestShowSlot(t *testing.T) {
	s := newSlotServer(t)
	var config api.SlotConfig
	if s.ask("GET", "/v1/slots/2", "", &config); config.Slot != 2 || config.Primary != "n3" || len(config.Want) != 2 {
		t.Errorf("got %+v", config)
	}
	for _, slot := range []string{"256", "-1", "x", "1e1"} {
		var problem api.Problem
		if got := s.ask("GET", "/v1/slots/"+slot, "", &problem); got.Code != 400 || problem.Field != "slot" {
			t.Errorf("slot %s: %d %+v", slot, got.Code, problem)
		}
	}
}

func TestForceRefusesServedSlots(t *testing.T) {
	s := newSlotServer(t)
	var problem api.Problem
	got := s.ask("POST", "/v1/slots/0/force", `{"node":"n3"}`, &problem)
	if got.Code != 409 || problem.Code != api.CodeSlotServed || problem.Field != "slot" ||
		!strings.Contains(problem.Detail, "served by node n1") || !strings.Contains(problem.Next, "stead nodes drain n1") {
		t.Errorf("%d %+v", got.Code, problem)
	}
	s.status("n1", api.NodeDown)
	s.status("n2", api.NodeDown)
	if got := s.ask("POST", "/v1/slots/0/force", `{"node":"n3"}`, new(api.ChangeResponse)); got.Code != 200 {
		t.Errorf("%d with its nodes down: %s", got.Code, got.Body)
	}
}

func TestSlotsKeptByAnEvictedNode(t *testing.T) {
	s := newSlotServer(t)
	s.ask("POST", "/v1/slots/cas", s.proposal(nil), new(api.ProposalResults)) // n1 alone has slot 0
	s.log.Apply(ringstate.Evict{Node: "n1"})
	kept := keptBy(s.State(), "n1")
	if len(kept) != 1 || !slices.Equal(kept[0].Slots, []api.Slot{0}) || !strings.Contains(kept[0].Reason, "only copy") {
		t.Errorf("got %+v", kept)
	}
	if other := keptBy(s.State(), "n9"); other != nil {
		t.Errorf("got %+v", other)
	}
}

func TestProgressOfAChange(t *testing.T) {
	s := newSlotServer(t)
	progress := &progressReporter{replica: s.fakeControl, beats: s.fakeControl}
	done := progress.showProgress(api.Change{Status: api.ChangeDone})
	if done.Progress.Bytes != 0 {
		t.Errorf("a completed change shows %+v", done.Progress)
	}
	running := progress.showProgress(api.Change{Status: api.ChangeRunning, Progress: api.Progress{Done: 1, Total: 3}}).Progress
	left := time.Until(*running.End)
	if running.Done != 1 || running.Bytes != 700e6 || running.BytesLeft != 300e6 || running.Rate != 10e6 || left < 28*time.Second || left > 30*time.Second {
		t.Errorf("got %+v, %v left", running, left)
	}
	if len(running.Blocked) != 2 || running.Blocked[0].Slot != 2 {
		t.Errorf("blocked are %+v", running.Blocked)
	}
}

// TestChangeSaysWhatItWaitsFor: n1 is down and n3 drains, so no node but n2 could hold the slots.
func TestChangeSaysWhatItWaitsFor(t *testing.T) {
	s := newSlotServer(t)
	s.server = New(Config{Control: controlOf(planningControl{s.fakeControl}), Logger: slog.New(slog.DiscardHandler)})
	s.status("n1", api.NodeDown)
	var changed api.ChangeResponse
	s.ask("POST", "/v1/nodes/n3/drain", "", &changed)
	if !strings.Contains(changed.Note, " slots wait for n1, which is down: start it, or add a node") {
		t.Errorf("the note is %q", changed.Note)
	}
	var change api.Change
	s.ask("GET", fmt.Sprintf("/v1/ring/changes/%d", changed.Change), "", &change)
	waits := change.Progress.Waits
	if len(waits) != 1 || waits[0].Node != "n1" || waits[0].Slots == 0 || waits[0].Until != nil || !strings.Contains(waits[0].Next, "stead nodes remove n1") {
		t.Errorf("got %+v", waits)
	}
	if change.Progress.End != nil {
		t.Errorf("it will end at %v without an operator", change.Progress.End)
	}
}

func TestMovesInBeatsAreLimited(t *testing.T) {
	moves := &api.Moves{Blocked: []api.MoveBlocked{{To: "n 1"}, {To: "n1", Reason: strings.Repeat("x", 500)}}}
	moves.Blocked = append(moves.Blocked, make([]api.MoveBlocked, api.MovesBlockedMax)...)
	limitMoves(moves)
	if len(moves.Blocked) != api.MovesBlockedMax || moves.Blocked[0].To != "n1" || len(moves.Blocked[0].Reason) != reasonLengthMax {
		t.Errorf("got %+v", moves.Blocked)
	}
	limitMoves(nil)
}
