package httpapi

import (
	"iter"
	"log/slog"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/control/fsm"
)

// How long a poll waits.
const (
	pollWaitDefault = 45 * time.Second
	// Limit (cluster): how long a long poll of the control API can wait.
	pollWaitMax = 5 * time.Minute
)

// feedRoutes send the ring, the slots and events to the clients that wait for them.
type feedRoutes struct {
	replica     Replica
	ring        *fanout
	slots       *fanout
	members     *memberFeed
	subscribers streamLimit
	label       func() string // the name of the service in events
	logger      *slog.Logger
}

func (g *feedRoutes) routes() []route {
	return []route{
		{"GET", "/v1/ring", anyMember, g.pollRing},
		{"GET", slotsPath, anyMember, g.pollSlots},
		{"GET", "/v1/events", anyMember, g.streamEvents},
	}
}

// pollRing answers GET /v1/ring.
func (g *feedRoutes) pollRing(w http.ResponseWriter, r *http.Request) error {
	if problem := refusePast(r.URL.Query(), "at", "version"); problem != nil {
		return problem
	}
	accepted, problem := parseAccept(r.Header.Get("Accept"))
	if problem != nil {
		return problem
	}
	current := g.ring.publicationFor(r)
	if current.state == nil {
		return api.NewProblem(api.CodeNoLeader, "this member does not know the ring yet")
	}
	after, polling, problem := parseAfter(r, current.state.Version())
	if problem != nil {
		return problem
	}
	if current.unavailable != nil && r.URL.Query().Get("consistency") != "stale" {
		return current.unavailable
	}
	if !polling {
		g.members.tell(w, r)
		if matchesETag(r.Header.Get("If-None-Match"), current.state.Version().ETag()) {
			w.Header().Set("ETag", current.state.Version().ETag())
			w.WriteHeader(http.StatusNotModified)
			return nil
		}
		accepted.delta = false
		return writeRing(w, r, current, after, accepted)
	}
	wait, problem := parseWait(r)
	if problem != nil {
		return problem
	}
	if problem := checkCursor(r.Context(), g.replica, after, (*fsm.State).Version); problem != nil {
		return problem
	}
	ctx, cancel := g.members.untilNews(r)
	defer cancel()
	latest, problem := g.ring.await(ctx, current, after, wait)
	g.members.tell(w, r)
	if problem != nil {
		return problem
	}
	if latest == nil {
		w.Header().Set("ETag", after.ETag())
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	return writeRing(w, r, latest, after, accepted)
}

// acceptedTypes is what a client accepted. A delta is preferred.
type acceptedTypes struct {
	delta bool
	full  string // media type of the full ring; "" if the client accepts only a delta
}

func writeRing(w http.ResponseWriter, r *http.Request, p *publication, after api.Version, accepted acceptedTypes) error {
	zip := acceptsGzip(r.Header.Get("Accept-Encoding"))
	media := accepted.full
	var sent body
	if accepted.delta && after.Generation == p.state.Version().Generation {
		delta, problem, err := p.encoded(encodingKey{media: api.TypeRingDelta, from: after, gzip: zip})
		switch {
		case err != nil:
			return err
		case problem == nil:
			media, sent = api.TypeRingDelta, delta
		case accepted.full == "":
			return problem
		}
	}
	if media == "" {
		problem := api.NewProblem(api.CodeVersionGone, "there is no delta from %s to %s", after, p.state.Version())
		problem.Oldest = p.state.History().OldestVersion().String()
		return problem
	}
	if sent.data == nil {
		full, problem, err := p.encoded(encodingKey{media: media, gzip: zip})
		if problem != nil {
			return problem
		}
		if err != nil {
			return err
		}
		sent = full
	}
	w.Header().Set("ETag", p.state.Version().ETag())
	w.Header().Set("Vary", "Accept, Accept-Encoding")
	writeEncoded(w, contentType(media), sent)
	return nil
}

func writeEncoded(w http.ResponseWriter, kind string, sent body) {
	header := w.Header()
	header.Set("Content-Type", kind)
	header.Set("Content-Length", strconv.Itoa(len(sent.data)))
	if sent.gzip {
		header.Set("Content-Encoding", "gzip")
	}
	_, _ = w.Write(sent.data) // the client may have disconnected
}

func contentType(media string) string {
	if media == api.TypeJSON {
		return media
	}
	return media + api.TypeVersion
}

// parseAccept reads which encodings of the ring the client accepted.
func parseAccept(header string) (acceptedTypes, *api.Problem) {
	if strings.TrimSpace(header) == "" {
		return acceptedTypes{full: api.TypeJSON}, nil
	}
	var accepted acceptedTypes
	for media := range mediaTypes(header) {
		switch media {
		case api.TypeRingDelta:
			accepted.delta = true
		case api.TypeRing:
			accepted.full = api.TypeRing
		case api.TypeJSON, "application/*", "*/*":
			if accepted.full == "" {
				accepted.full = api.TypeJSON
			}
		}
	}
	if !accepted.delta && accepted.full == "" {
		return accepted, api.NewProblem(api.CodeNotAcceptable, "the ring is available as %s, %s or %s", api.TypeJSON, api.TypeRing, api.TypeRingDelta)
	}
	return accepted, nil
}

// mediaTypes iterates over the media types that an Accept header allows, without those of which it wants another version.
func mediaTypes(header string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for part := range strings.SplitSeq(header, ",") {
			media, parameters, err := mime.ParseMediaType(part)
			if err != nil || parameters["v"] != "" && parameters["v"] != "1" || parameters["q"] == "0" {
				continue
			}
			if !yield(media) {
				return
			}
		}
	}
}

func acceptsGzip(header string) bool {
	for part := range strings.SplitSeq(header, ",") {
		coding, quality, _ := strings.Cut(strings.TrimSpace(part), ";")
		if coding == "gzip" && strings.ReplaceAll(quality, " ", "") != "q=0" {
			return true
		}
	}
	return false
}

// matchesETag reads If-None-Match (RFC 9110, section 13.1.2): "*", or a list of tags compared weakly.
func matchesETag(header, etag string) bool {
	for tag := range strings.SplitSeq(header, ",") {
		tag = strings.TrimSpace(tag)
		if tag == "*" || strings.TrimPrefix(tag, "W/") == etag {
			return true
		}
	}
	return false
}

// parseAfter reads ?after=, which is "<generation>-<number>", or a number in the current generation.
func parseAfter(r *http.Request, current api.Version) (after api.Version, polling bool, problem *api.Problem) {
	query := r.URL.Query()
	if !query.Has("after") {
		return current, false, nil
	}
	after, problem = parseVersion(query.Get("after"), current.Generation)
	if problem != nil {
		return after, false, problem.InField("after")
	}
	return after, true, nil
}

func parseVersion(text string, generation uint64) (api.Version, *api.Problem) {
	if number, err := strconv.ParseUint(text, 10, 53); err == nil {
		return api.Version{Generation: generation, Number: number}, nil
	}
	version, err := api.ParseVersion(text)
	if err != nil {
		return api.Version{}, api.NewProblem(api.CodeInvalid, "%v", err)
	}
	return version, nil
}

func parseWait(r *http.Request) (time.Duration, *api.Problem) {
	text := r.URL.Query().Get("wait")
	if text == "" {
		return pollWaitDefault, nil
	}
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > pollWaitMax {
		return 0, api.NewProblem(api.CodeInvalid, "%q is not a duration up to %v", api.Truncate(text), pollWaitMax).InField("wait")
	}
	return wait, nil
}
