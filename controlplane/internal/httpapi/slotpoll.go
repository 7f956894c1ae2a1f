package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/api/slotfeed"
	"github.com/stead-io/stead/internal/control/fsm"
)

// slotsPath is the path for slot configurations. Its long-polls are left out of the duration metric.
const slotsPath = "/v1/slots"

// slotCoalesce limits how often slots are published: ten times a second. Nodes do not wait for this to learn the result of their
// own proposals, and they inform each other. Only plans and failovers reach them this way.
const slotCoalesce = 100 * time.Millisecond

// slotFeed publishes slot configurations, identified by the log index of the latest change to any of them.
var slotFeed = feed{
	coalesce: slotCoalesce,
	mark: func(state *fsm.State) api.Version {
		return api.Version{Generation: state.Generation, Number: state.Slots.Index()}
	},
	read: func(state *fsm.State) (content, error) { return slotContent{state}, nil },
}

// slotContent encodes the slots of one state. Its cursor is the state's index, not that of the last change: nothing changed in
// between, and nodes compare the cursor with the index of their registration.
type slotContent struct{ state *fsm.State }

func (c slotContent) encode(kind encodingKey) ([]byte, *api.Problem, error) {
	full := kind.from.Generation != c.state.Generation
	feed := api.SlotFeed{
		Cluster: c.state.Cluster, Version: c.state.Version(), Cursor: cursorOf(c.state),
		Full: full, Settings: c.state.Settings, Copies: c.state.Ring().CopiesNeeded(),
		Nodes: c.state.Nodes.SlotNodes(), Slots: c.state.Ring().SlotsSince(kind.from.Number, full),
	}
	if kind.media == api.TypeSlots {
		body, err := slotfeed.Encode(feed)
		return body, nil, err
	}
	body, err := json.Marshal(feed)
	return append(body, '\n'), nil, err
}

// slotCursor is cursorOf as a version.
func slotCursor(state *fsm.State) api.Version {
	return api.Version{Generation: state.Generation, Number: state.Index}
}

func cursorOf(state *fsm.State) api.SlotCursor {
	return api.SlotCursor{Generation: state.Generation, Index: state.Index}
}

// pollSlots answers GET /v1/slots.
func (g *feedRoutes) pollSlots(w http.ResponseWriter, r *http.Request) error {
	if problem := refusePast(r.URL.Query(), "at"); problem != nil {
		return problem
	}
	media := slotsMedia(r.Header.Get("Accept"))
	if media == "" {
		return api.NewProblem(api.CodeNotAcceptable, "slots are available as %s or %s", api.TypeJSON, api.TypeSlots)
	}
	current := g.slots.publicationFor(r)
	if current.state == nil {
		return api.NewProblem(api.CodeNoLeader, "this member does not know the slots yet")
	}
	if current.unavailable != nil && r.URL.Query().Get("consistency") != "stale" {
		return current.unavailable
	}
	if !r.URL.Query().Has("after") {
		return writeSlots(w, r, current, api.Version{}, media)
	}
	after, err := api.ParseSlotCursor(r.URL.Query().Get("after"))
	if err != nil {
		return api.NewProblem(api.CodeInvalid, "%v", err).InField("after")
	}
	wait, problem := parseWait(r)
	if problem != nil {
		return problem
	}
	from := api.Version{Generation: after.Generation, Number: after.Index}
	if problem := checkCursor(r.Context(), g.replica, from, slotCursor); problem != nil {
		return problem
	}
	latest, problem := g.slots.await(r.Context(), current, from, wait)
	if problem != nil {
		return problem
	}
	if latest == nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	return writeSlots(w, r, latest, from, media)
}

// slotsMedia returns the form in which a client is sent slots; "": it accepts none.
func slotsMedia(accept string) (media string) {
	if strings.TrimSpace(accept) == "" {
		return api.TypeJSON
	}
	for accepted := range mediaTypes(accept) {
		switch accepted {
		case api.TypeSlots:
			return api.TypeSlots
		case api.TypeJSON, "application/*", "*/*":
			media = api.TypeJSON
		}
	}
	return media
}

func writeSlots(w http.ResponseWriter, r *http.Request, p *publication, from api.Version, media string) error {
	if from.Generation != p.state.Generation {
		from = api.Version{} // all slots: there is no difference to another generation
	}
	body, problem, err := p.encoded(encodingKey{media: media, from: from, gzip: acceptsGzip(r.Header.Get("Accept-Encoding"))})
	if problem != nil {
		return problem
	}
	if err != nil {
		return err
	}
	w.Header().Set("Vary", "Accept, Accept-Encoding")
	writeEncoded(w, contentType(media), body)
	return nil
}
