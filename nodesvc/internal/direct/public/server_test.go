package public

import (
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/linktoken"
)

const directBase = "http://shop.example"

// TestDirectTransferWhileLeaving: a node that leaves sends only those clients back to the proxy whose request has had no effect.
func TestDirectTransferWhileLeaving(t *testing.T) {
	f := func(epoch string, want int) {
		t.Helper()
		links, isDraining := newLinkMaker(), new(atomic.Bool)
		target, err := links.seal(linktoken.Request{Method: "POST", Target: "/a", Base: directBase, Length: 1})
		if err != nil {
			t.Fatal(err)
		}
		next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			isDraining.Store(true)
			if epoch != "" {
				w.Header().Set(api.HeaderEpoch, epoch)
			}
			w.WriteHeader(http.StatusServiceUnavailable)
		})
		recorder := httptest.NewRecorder()
		handler := linkHandler{server: &Server{StallTimeout: time.Minute, links: links}, isDraining: isDraining.Load, next: next}
		handler.ServeHTTP(recorder, httptest.NewRequest("POST", target, strings.NewReader("x")))
		if recorder.Code != want {
			t.Errorf("with the epoch %q: %d, want %d", epoch, recorder.Code, want)
		}
	}
	f("", 307)  // by the guard
	f("3", 503) // by the service
}

// TestDirectLocation: after a direct transfer, clients find other resources through the proxy.
func TestDirectLocation(t *testing.T) {
	f := func(location, want string) {
		t.Helper()
		links := newLinkMaker()
		target, err := links.seal(linktoken.Request{Method: "POST", Target: "/albums/7/photos?x=1", Base: directBase, Length: 1})
		if err != nil {
			t.Fatal(err)
		}
		next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Location", location)
			w.WriteHeader(http.StatusSeeOther)
		})
		recorder := httptest.NewRecorder()
		handler := linkHandler{server: &Server{StallTimeout: time.Minute, links: links}, isDraining: new(atomic.Bool).Load, next: next}
		handler.ServeHTTP(recorder, httptest.NewRequest("POST", target, strings.NewReader("x")))
		if got := recorder.Header().Get("Location"); got != want {
			t.Errorf("Location %q became %q, want %q", location, got, want)
		}
	}
	f("/albums/7/photos/1", directBase+"/albums/7/photos/1")
	f("photos/a%2fb?c", directBase+"/albums/7/photos/a%2fb?c")
	f("?page=2", directBase+"/albums/7/photos?page=2")
	f("https://other.example/a", "https://other.example/a")
	f("mailto:a@b.example", "mailto:a@b.example")
}

// TestLinkResponse: Stead's fields reach no client, in any spelling, and a page can read a response without a body.
func TestLinkResponse(t *testing.T) {
	links := newLinkMaker()
	target, err := links.seal(linktoken.Request{Method: "GET", Target: "/a", Base: directBase})
	if err != nil {
		t.Fatal(err)
	}
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, name := range []string{api.HeaderEpoch, "Stead_Key", http.TrailerPrefix + "Stead-Key", http.TrailerPrefix + "X-Sum"} {
			w.Header().Set(name, "1")
		}
	})
	request, recorder := httptest.NewRequest("GET", target, nil), httptest.NewRecorder()
	request.Header.Set("Origin", directBase)
	handler := linkHandler{server: &Server{StallTimeout: time.Minute, links: links}, isDraining: new(atomic.Bool).Load, next: next}
	handler.ServeHTTP(recorder, request)
	got := recorder.Result()
	if got.Header.Get(api.HeaderEpoch)+got.Header.Get("Stead_Key") != "" || got.Header.Get("Access-Control-Allow-Origin") != directBase ||
		!reflect.DeepEqual(got.Trailer, http.Header{"X-Sum": {"1"}}) {
		t.Errorf("the header is %v, the trailers are %v", got.Header, got.Trailer)
	}
}

// TestExpiredLink: a client that returns to a link later, such as a browser that resumes a download, is sent to the proxy.
func TestExpiredLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		links := newLinkMaker()
		target, err := links.seal(linktoken.Request{Method: "GET", Target: "/film?x=1", Base: directBase})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(linkLifetime + time.Second)
		recorder := httptest.NewRecorder()
		handler := linkHandler{server: &Server{links: links}, isDraining: new(atomic.Bool).Load}
		handler.ServeHTTP(recorder, httptest.NewRequest("GET", target, nil))
		if location := recorder.Header().Get("Location"); recorder.Code != 307 || location != directBase+"/film?x=1" {
			t.Errorf("%d to %q", recorder.Code, location)
		}
	})
}
