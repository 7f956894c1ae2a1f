//go:build linux

package twin

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/stead-io/stead/api"
)

// call is a request to testdata/service.py.
type call struct {
	action  string
	query   url.Values
	upgrade bool
	isGet   bool
}

// asRequest returns the call as one of a habit's requests.
func (c call) asRequest(h habit, number int) call {
	c.query = maps.Clone(c.query)
	c.query.Set("request", fmt.Sprint(number))
	c.isGet = slices.Contains(h.Gets, number)
	return c
}

// withKey returns the call with a sharding key.
func (c call) withKey(key string) call {
	query := url.Values{"key": {key}}
	maps.Copy(query, c.query)
	c.query = query
	return c
}

type response struct {
	status  int // 0: there was none, and body says why
	body    string
	problem api.Problem // if the response is the cluster's own
	node    api.NodeID
}

func (r response) String() string { return fmt.Sprintf("%d %.1500s", r.status, r.body) }

// client opens a connection for each request, since services end at any time.
var client = &http.Client{Timeout: 2 * patience, Transport: &http.Transport{DisableKeepAlives: true}}

func (c call) send(address string) response {
	query := strings.ReplaceAll(c.query.Encode(), "+", "%20") // for the proxy, + is no space
	method := http.MethodPost
	if c.isGet {
		method = http.MethodGet
	}
	request, err := http.NewRequest(method, "http://"+address+"/"+c.action+"?"+query, nil)
	if err != nil {
		return response{body: err.Error()}
	}
	request.Header.Set("Stead-Show", "node")
	if c.upgrade {
		request.Header.Set("Connection", "Upgrade")
		request.Header.Set("Upgrade", "websocket")
	}
	got, err := client.Do(request)
	if err != nil {
		return response{body: err.Error()}
	}
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	r := response{status: got.StatusCode, body: string(body), node: api.NodeID(got.Header.Get("Stead-Node"))}
	if r.status != http.StatusOK {
		_ = json.Unmarshal(body, &r.problem) // errors of the service have no code
	}
	return r
}

// notYet are the codes of a node that has only just got its slots. They promise that the request had no effect.
var notYet = []api.Code{api.CodeNotOwner, api.CodeOwnerDown, api.CodeSlotMoving, api.CodeDraining, api.CodeServiceUnhealthy}

// throughProxy sends a request to the cluster, and repeats it while it gets one of notYet.
func (w *twins) throughProxy(c call) (r response) {
	w.eventually(func() bool {
		r = c.send(w.cluster.ProxyAddrs[0])
		w.counts.add("requests", "")
		return !slices.Contains(notYet, r.problem.Code) && !w.unlock(c.query.Get("key"), r)
	})
	return r
}

// unlock follows the remedy if a request was refused because its key has returned to a service that still has a connection with
// locking_mode=EXCLUSIVE. The refusal must name the file, and there must be such a connection.
func (w *twins) unlock(key string, r response) (wasLocked bool) {
	if key == "" || r.problem.Code != api.CodeStateUnusable || !strings.Contains(r.problem.Detail, "locking_mode=EXCLUSIVE") {
		return false
	}
	n := w.primaryOf(key)
	if !strings.HasPrefix(r.problem.Detail, "cannot lock "+n.startOf(key)) {
		return false
	}
	if wasLocked = (call{action: "unlock", query: url.Values{"owner": {key}}}).send(n.address).body == "true"; wasLocked {
		w.counts.add("refusals", "locked")
	}
	return wasLocked
}

// habits returns the rows of the tables in testdata that suit the twins.
func (w *twins) habits() (habits []habit) {
	var err error
	if !w.eventually(func() bool {
		var got *http.Response
		if got, err = client.Get("http://" + w.alone.address + "/habits"); err == nil {
			defer got.Body.Close()
			err = json.NewDecoder(got.Body).Decode(&habits)
		}
		return err == nil
	}) {
		w.t.Fatalf("cannot list the habits: %v", err)
	}
	return slices.DeleteFunc(habits, func(h habit) bool { return !w.suits(h) })
}
