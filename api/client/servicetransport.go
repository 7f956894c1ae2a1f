package client

import (
	"encoding/json"
	"io"
	"net/http"
	"sync/atomic"

	"github.com/stead-io/stead/api"
)

// serviceTransport sends each request to the API of one service.
//
// A member of 16ecb586 has only the paths of the first service. It gets the request again at those, if its ring shows that this is the
// service that was meant.
type serviceTransport struct {
	via  http.RoundTripper
	name string

	firstOf atomic.Value // the id of a cluster whose first service has the name
}

func (t *serviceTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	sent := request.Clone(request.Context())
	sent.URL.Path = api.ServicesPrefix + t.name + sent.URL.Path
	if sent.URL.RawPath != "" {
		sent.URL.RawPath = api.ServicesPrefix + t.name + sent.URL.RawPath
	}
	response, err := t.via.RoundTrip(sent)
	if err != nil || !isOfOldMember(response) {
		return response, err
	}
	_, _ = io.CopyN(io.Discard, response.Body, headerSizeMax) // so that the connection stays
	_ = response.Body.Close()
	if refusal, err := t.checkFirst(request, response.Header.Get(api.HeaderCluster)); refusal != nil || err != nil {
		return refusal, err
	}
	again := request.Clone(request.Context())
	if request.GetBody != nil {
		if again.Body, err = request.GetBody(); err != nil {
			return nil, err
		}
	}
	return t.via.RoundTrip(again)
}

func isOfOldMember(response *http.Response) bool {
	return response.StatusCode == http.StatusNotFound && response.Header.Values(api.HeaderCluster) != nil && response.Header.Values(api.HeaderService) == nil
}

// checkFirst returns nothing if the first service of an old member has the name. Otherwise it returns what the caller gets.
func (t *serviceTransport) checkFirst(request *http.Request, cluster string) (refusal *http.Response, err error) {
	if cluster != "" && t.firstOf.Load() == cluster {
		return nil, nil
	}
	ask, err := http.NewRequestWithContext(request.Context(), http.MethodGet, request.URL.Scheme+"://"+request.URL.Host+"/v1/ring?consistency=stale", nil)
	if err != nil {
		return nil, err
	}
	ask.Header["Authorization"] = request.Header["Authorization"]
	response, err := t.via.RoundTrip(ask)
	if err != nil || response.StatusCode != http.StatusOK {
		return response, err
	}
	defer response.Body.Close()
	var ring struct {
		Settings api.Settings `json:"settings"`
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, responseSizeMax)).Decode(&ring); err != nil {
		return nil, err
	}
	if ring.Settings.Service != t.name {
		problem := api.NewProblem(api.CodeServiceUnknown, "this cluster serves %s, not %s", ring.Settings.Service, t.name)
		return problemResponse(request, problem), nil
	}
	t.firstOf.Store(cluster)
	return nil, nil
}

// CloseIdleConnections is for http.Client.
func (t *serviceTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.via}).CloseIdleConnections()
}
