package gate

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// keeper is a Keeper, and the Visit of all its requests.
type keeper struct {
	options    Options
	ownBytes   int  // at the start of each body
	replicates bool // see Visit.Replicated

	mu        sync.Mutex
	verdict   chan error // the next Settle waits for it; nil: nothing has changed
	refusal   error      // of each Settle
	ending    chan struct{}
	undone    chan struct{}
	lastWrite time.Time
	own       string
	settles   int
	outcomes  []Outcome
}

// with runs a function that reads or sets the keeper's fields.
func (k *keeper) with(do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	do()
}

func (k *keeper) Options() Options { return k.options }

func (k *keeper) Begin(r *Request) (Visit, error) {
	k.with(func() { r.Ending, r.Pace = k.ending, func([]byte) error { return nil } })
	return k, nil
}

func (k *keeper) Settle(own []byte) (err error) {
	var verdict chan error
	k.with(func() {
		verdict, k.verdict, err = k.verdict, nil, k.refusal
		k.own += string(own)
		k.settles++
	})
	if verdict != nil {
		return <-verdict
	}
	return err
}

func (k *keeper) Undone() (undone <-chan struct{}) {
	k.with(func() { undone = k.undone })
	return undone
}

func (k *keeper) LastWrite() (at time.Time) {
	k.with(func() { at = k.lastWrite })
	return at
}

func (*keeper) Enter(context.Context) error { return nil }
func (k *keeper) Head(int, http.Header) int { return k.ownBytes }
func (k *keeper) Replicated() bool          { return k.replicates }
func (k *keeper) Leave(outcome Outcome) {
	k.with(func() { k.outcomes = append(k.outcomes, outcome) })
}

// The functions below are services. They use a Response as the sidecar's forwarder does.

const asksUpgrade = "Connection: Upgrade\r\nUpgrade: chat\r\n"

func respond(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "done") }

func flush(w http.ResponseWriter, text string) {
	_, _ = io.WriteString(w, text)
	_ = http.NewResponseController(w).Flush()
}

// poll sends nothing until its request ends.
func poll(w http.ResponseWriter, r *http.Request) {
	<-r.Context().Done()
	w.(*Response).Break(r.Context().Err())
	w.WriteHeader(http.StatusBadGateway)
}

// stream sends the start of a response with a field, and then nothing until its request ends.
func stream(name, value string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(name, value)
		flush(w, "start")
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
}

var (
	eventStream = stream("Content-Type", "text/event-stream")
	download    = stream("Content-Length", "1000000")
)

// socket switches protocols, and passes on what talk sends, until the client or the gate ends that.
func socket(early string, talk func(net.Conn)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		near, far := net.Pipe()
		delayed, ok := w.(*Response).Switch(near, []byte(early))
		if !ok {
			return
		}
		defer delayed.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			panic(err)
		}
		defer client.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 101 Switching Protocols\r\n\r\n")
		defer context.AfterFunc(r.Context(), func() { _ = near.Close() })()
		go talk(far)
		go func() {
			_, _ = io.Copy(delayed, client)
			_ = near.Close()
		}()
		_, _ = io.Copy(client, delayed)
	}
}

var silentSocket = socket("", func(net.Conn) {})
