//go:build bench && linux

package bench

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

var signUpCount = flag.Int("sign-ups", 50, "sign-ups of each kind")

// TestSignUp measures the time from a request to POST /v1/keys/create to the new tenant's first page, beside the program's own start.
func TestSignUp(t *testing.T) {
	r := startDeployed(t, 0)
	var table figures
	table.add("ms", "response, p50", "first page, p50", "p90", "slowest")
	addRow := func(name, response string, pages []time.Duration) {
		table.add(name, response, milliseconds(quantile(pages, 0.5)), milliseconds(quantile(pages, 0.9)), milliseconds(quantile(pages, 1)))
	}
	addRow("the program alone", "", timeStartsAlone(r))
	measure := func(name, prefix string, asked api.KeyCreation, hasHost bool) {
		var responses, pages []time.Duration
		for i := range *signUpCount {
			asked.Key = fmt.Sprint(prefix, i)
			if hasHost {
				asked.Hosts = []string{asked.Key + ".test"}
			}
			time.Sleep(rand.N(api.ProxyBeatInterval)) // a visitor arrives at any time between two beats
			response, page := r.timeSignUp(asked)
			responses, pages = append(responses, response), append(pages, page)
		}
		addRow(name, milliseconds(quantile(responses, 0.5)), pages)
	}
	asked := api.KeyCreation{Program: "tenant", Env: []string{"PLAN=pro"}}
	measure("with a variable", "plain", asked, false)
	asked.Limits = api.Limits{Rate: "50/s"}
	measure("and a limit", "limited", asked, false)
	measure("and a listed host", "hosted", asked, true)
	table.print(fmt.Sprintf("%d sign-ups of each kind, one at a time, on two sidecars with two replicas", *signUpCount))
}

func timeStartsAlone(r perKeyRun) (times []time.Duration) {
	alone := startAlone(r)
	for range *signUpCount {
		alone.sleep()
		began := time.Now()
		alone.wake()
		times = append(times, time.Since(began))
	}
	return times
}

// timeSignUp asks for the first page only once, so the tenant must serve as soon as the response has arrived.
func (r perKeyRun) timeSignUp(asked api.KeyCreation) (response, page time.Duration) {
	request, _ := http.NewRequest(http.MethodGet, r.urlOf(asked.Key), nil) // the URL is valid
	if len(asked.Hosts) > 0 {
		request.Host, request.URL.Path = asked.Hosts[0], "/"
	}
	began := time.Now()
	if _, err := r.Client.CreateKey(r.t.Context(), asked); err != nil {
		r.t.Fatal(err)
	}
	response = time.Since(began)
	got, err := r.client.Do(request)
	if err != nil || got.Body.Close() != nil || got.StatusCode != http.StatusOK {
		r.t.Fatalf("the first page of %s: %+v, %v", asked.Key, got, err)
	}
	return response, time.Since(began)
}
