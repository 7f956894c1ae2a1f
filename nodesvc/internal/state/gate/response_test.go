package gate

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
)

const ack = "ACKNOWLEDGED"

// ways are those in which an acknowledgement leaves the service. Each calls change first.
var ways = map[string]func(w http.ResponseWriter, r *http.Request, change func()){
	"body": func(w http.ResponseWriter, _ *http.Request, change func()) {
		change()
		_, _ = io.WriteString(w, ack)
	},
	"header": func(w http.ResponseWriter, _ *http.Request, change func()) {
		change()
		w.Header().Set("X-Ack", ack)
	},
	"long body": func(w http.ResponseWriter, _ *http.Request, change func()) {
		change()
		_, _ = io.WriteString(w, ack+strings.Repeat(".", delayedBodyMax))
	},
	"later part": func(w http.ResponseWriter, _ *http.Request, change func()) {
		flush(w, "start")
		change()
		flush(w, ack)
	},
	"trailer": func(w http.ResponseWriter, _ *http.Request, change func()) {
		flush(w, "start")
		change()
		flush(w, "")
		w.Header().Set(http.TrailerPrefix+"X-Ack", ack)
	},
	"early hints": func(w http.ResponseWriter, _ *http.Request, change func()) {
		change()
		w.Header().Set("X-Ack", ack)
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Del("X-Ack")
	},
	"bytes with a 101": func(w http.ResponseWriter, r *http.Request, change func()) {
		change()
		socket(ack, func(conn net.Conn) { _ = conn.Close() })(w, r)
	},
	"message of a socket": func(w http.ResponseWriter, r *http.Request, change func()) {
		socket("", func(conn net.Conn) {
			change()
			_, _ = io.WriteString(conn, ack)
			_ = conn.Close()
		})(w, r)
	},
}

var errUndone = api.NewProblem(api.CodeWriteUndone, "")

// TestNoByteLeavesEarly: a client sees an acknowledgement only when the change is replicated, and never if it is undone.
func TestNoByteLeavesEarly(t *testing.T) {
	for _, options := range []Options{{}, {StateInResponse: true}, {ReleasesEarly: true}} {
		k := &keeper{options: options}
		inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
			for name, way := range ways {
				for _, outcome := range []error{nil, errUndone} {
					verdict := make(chan error, 1)
					c := r.send("POST", asksUpgrade, func(w http.ResponseWriter, request *http.Request) {
						way(w, request, func() { k.with(func() { k.verdict = verdict }) })
					})
					if strings.Contains(c.soFar(), ack) {
						t.Errorf("%s with %+v: the client has the acknowledgement before the replicas", name, options)
					}
					verdict <- outcome
					if got := c.all(t); strings.Contains(got, ack) != (outcome == nil) {
						t.Errorf("%s with %+v: after %v, the client got %.300q", name, options, outcome, got)
					}
				}
			}
		})
	}
}

// TestStateIsForTheKeeper: no client sees it, and no client gets a response whose state is incomplete.
func TestStateIsForTheKeeper(t *testing.T) {
	k := &keeper{options: Options{StateInResponse: true}, ownBytes: len("SECRET")}
	inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
		c := r.send("POST", "", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(HeaderStateLength, "6")
			w.Header().Set("Content-Length", "10")
			flush(w, "SEC")
			flush(w, "RETbody")
		})
		c.want(t, "Content-Length: 4\r\n", "\r\n\r\nbody")
		if got := c.all(t); strings.Contains(got, HeaderStateLength) || k.own != "SECRET" {
			t.Errorf("the keeper got %q, and the client %q", k.own, got)
		}
		r.send("POST", "", func(w http.ResponseWriter, _ *http.Request) { flush(w, "SEC") }).want(t, string(api.CodeOwnerFailed))
	})
}

// TestBrokenResponseIsSettled: what a service has committed before it broke off is replicated before the client gets the error.
func TestBrokenResponseIsSettled(t *testing.T) {
	k := new(keeper)
	inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
		f := func(service http.HandlerFunc) {
			t.Helper()
			verdict := make(chan error, 1)
			k.with(func() { k.verdict = verdict })
			c := r.send("POST", "", service)
			if got := c.soFar(); got != "" {
				t.Errorf("the client got %q before the replicas", got)
			}
			verdict <- nil
			c.want(t, "HTTP/1.1 502")
		}
		f(func(w http.ResponseWriter, _ *http.Request) {
			w.(*Response).Break(io.EOF)
			w.WriteHeader(http.StatusBadGateway)
		})
		f(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "half")
			panic(http.ErrAbortHandler)
		})
		if !slices.Equal(k.outcomes, []Outcome{Failed, Failed}) {
			t.Errorf("the outcomes are %v", k.outcomes)
		}
	})
}

// TestPartlyReplicatedRequest: if one keeper has replicated a write and the next one fails, the client is not told that nothing has happened.
func TestPartlyReplicatedRequest(t *testing.T) {
	inRig(t, withKeepers(&keeper{replicates: true}, &keeper{refusal: errUndone}), func(t *testing.T, r *rig) {
		r.send("POST", "", respond).want(t, string(api.CodeOutcomeUnknown))
		r.send("GET", "", respond).want(t, string(api.CodeWriteUndone))
	})
}

// TestOnlyReadsAreRepeated after what they have read was undone.
func TestOnlyReadsAreRepeated(t *testing.T) {
	k := &keeper{refusal: Repeatable{errUndone}}
	inRig(t, withKeepers(k), func(t *testing.T, r *rig) {
		for method, want := range map[string]int{"GET": attemptsMax, "POST": 1} {
			k.with(func() { k.settles = 0 })
			r.send(method, "", respond).want(t, string(api.CodeWriteUndone))
			if k.settles != want {
				t.Errorf("a %s was sent %d times, want %d", method, k.settles, want)
			}
		}
	})
}
