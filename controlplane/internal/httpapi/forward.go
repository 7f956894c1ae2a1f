package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
)

// refusalMax is how much of a leader's 503 response is read before it is relayed, in bytes.
const refusalMax = 64 << 10

// eventBufferSize is how much of an event stream is relayed at once, in bytes.
const eventBufferSize = 16 << 10

// longPaths are those whose requests take as long as a node needs.
var longPaths = []string{keyCreatePath, keyCopyPath, keyDeletePath, keyErasePath, keyRestartPath, keyVariablesPath, keyRemoveFilesPath}

// forwarder forwards requests to the leader.
type forwarder struct {
	replica   Replica
	http      *http.Client
	noTimeout *http.Client // for snapshots, whose time is limited by the request's context
	// identified: members have certificates, and trust each other to name the client of a forwarded request.
	identified bool
}

// forward sends the request to the leader and relays the response. A request is forwarded only once: if members disagree about
// who leads, they respond with no_leader instead of sending it in circles.
func (f *forwarder) forward(w http.ResponseWriter, r *http.Request) error {
	base, known := f.replica.LeaderURL()
	if !known || r.Header.Get(api.HeaderForwarded) != "" {
		return api.NewProblem(api.CodeNoLeader, "member %s knows of no leader now", f.replica.ID())
	}
	if r.URL.Path == snapshotPath {
		return f.forwardStream(w, r, base)
	}
	if r.URL.Path == overviewPath { // it may be a stream of events, which has no end
		return f.send(w, r, f.noTimeout, base, http.NoBody, 0)
	}
	body, problem := wholeBody(r)
	if problem != nil {
		return problem
	}
	if slices.Contains(longPaths, r.URL.Path) || strings.HasPrefix(r.URL.Path, archivePrefix) {
		return f.send(w, r, f.noTimeout, base, bytes.NewReader(body), int64(len(body)))
	}
	if r.URL.Path == keyListPath || r.URL.Path == keyUsagePath { // the leader limits the time of a page
		return f.send(w, r, f.noTimeout, base, bytes.NewReader(body), int64(len(body)))
	}
	return f.send(w, r, f.http, base, bytes.NewReader(body), int64(len(body)))
}

// send sends the request to the leader and relays the response. It cancels the request if the leader changes.
func (f *forwarder) send(w http.ResponseWriter, r *http.Request, via *http.Client, base string, body io.Reader, size int64) error {
	ctx, stop := f.withLeaderContext(r.Context())
	defer stop()
	request, err := http.NewRequestWithContext(ctx, r.Method, base+f.prefixFor(r)+r.URL.RequestURI(), body)
	if err != nil {
		return err
	}
	request.ContentLength = size
	request.Header = r.Header.Clone()
	for _, name := range hopByHop {
		request.Header.Del(name)
	}
	request.Header.Del("Origin") // this member has checked both; the leader would take them for another server
	request.Header.Del("Referer")
	request.Header.Set(api.HeaderForwarded, string(f.replica.ID()))
	if caller, known := callerOf(r); known && f.identified {
		request.Header.Set(api.HeaderCaller, caller.String())
		if caller != unconfirmed { // otherwise the leader needs the token
			request.Header.Del("Authorization")
		}
	}
	response, err := f.do(via, request)
	if err != nil {
		return forwardError(r, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable {
		return refused(w, response)
	}
	w.Header().Set(api.HeaderForwarded, string(f.replica.ID()))
	relay(w, response, response.Body)
	return nil
}

// prefixFor returns what comes before a request's path at the leader. Below api.ServicesLevel there is only one service, and the leader may
// know no prefix.
func (f *forwarder) prefixFor(r *http.Request) string {
	if state := f.replica.State(); hasChosen(r) && state.Level >= api.ServicesLevel {
		return api.ServicesPrefix + state.Settings.Service
	}
	return ""
}

// errOtherCluster means that a member of another cluster is now at the leader's address.
var errOtherCluster = errors.New("the leader's address is used by a member of another cluster")

// do sends a request to the leader. It names the cluster, so that a member of another one refuses it. The
// cluster that the client has named counts first.
func (f *forwarder) do(via *http.Client, request *http.Request) (*http.Response, error) {
	var own api.ClusterID
	if f.replica.KnowsCluster() {
		own = f.replica.State().Cluster
		request.Header.Set(api.HeaderCluster, cmp.Or(request.Header.Get(api.HeaderCluster), string(own)))
	}
	response, err := via.Do(request)
	if err != nil {
		return nil, err
	}
	if theirs := api.ClusterID(response.Header.Get(api.HeaderCluster)); own != "" && theirs != "" && theirs != own {
		_ = response.Body.Close()
		return nil, errOtherCluster
	}
	return response, nil
}

// refused returns the problem if the leader has lost leadership, so that the request can be repeated. It relays any other 503.
func refused(w http.ResponseWriter, response *http.Response) error {
	problem, body := problemOf(response)
	if problem.Code == api.CodeNoLeader || problem.Code == api.CodeAmbiguous {
		return problem
	}
	relay(w, response, body)
	return nil
}

// problemOf returns the problem in a response, and the whole body. The problem is empty if there is none.
func problemOf(response *http.Response) (*api.Problem, io.Reader) {
	body, err := io.ReadAll(io.LimitReader(response.Body, refusalMax))
	problem := &api.Problem{}
	if err != nil || json.Unmarshal(body, problem) != nil {
		problem = &api.Problem{}
	}
	problem.Status = response.StatusCode
	return problem, io.MultiReader(bytes.NewReader(body), response.Body)
}

// leaderCheckInterval is how often a forwarded request checks whether the leader is still the same.
const leaderCheckInterval = 50 * time.Millisecond

// withLeaderContext returns a context that ends when another member becomes the leader. Otherwise a leader that hangs would
// delay requests that the new leader could serve.
func (f *forwarder) withLeaderContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(ctx)
	leader := f.replica.Leader()
	ticker := time.NewTicker(leaderCheckInterval)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		defer ticker.Stop()
		for f.replica.Leader() == leader {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
		}
		stop()
	}()
	return ctx, func() {
		stop()
		<-watched
	}
}

var hopByHop = []string{"Connection", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}

// forwardError distinguishes a request that never reached the leader from one that may have taken effect.
func forwardError(r *http.Request, err error) error {
	var operation *net.OpError
	dialFailed := errors.As(err, &operation) && operation.Op == "dial"
	if dialFailed || r.Method == http.MethodGet || errors.Is(err, errOtherCluster) {
		return api.NewProblem(api.CodeNoLeader, "the leader cannot be reached")
	}
	return api.NewProblem(api.CodeAmbiguous, "the connection to the leader was lost before it responded")
}

func relay(w http.ResponseWriter, response *http.Response, body io.Reader) {
	header := w.Header()
	maps.Copy(header, response.Header)
	w.WriteHeader(response.StatusCode)
	if header.Get("Content-Type") == api.TypeEvents {
		relayEvents(w, body)
		return
	}
	_, _ = io.Copy(w, body) // the client may have disconnected
}

// relayEvents relays a stream of events, each as soon as it arrives.
func relayEvents(w http.ResponseWriter, events io.Reader) {
	buffer := make([]byte, eventBufferSize)
	for {
		size, err := events.Read(buffer)
		if size > 0 && !writeNow(w, buffer[:size]) || err != nil {
			return
		}
	}
}
