//go:build e2e && linux

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stead-io/stead/tests/tier"
	"github.com/stead-io/stead/tests/wait"
)

// TestCacheRecipes runs one table of cases through each configuration in docs/caches.
func TestCacheRecipes(t *testing.T) {
	t.Parallel()
	revalidations := tier.Size[int64](100, 2500)
	cases := map[string]func(*recipeSite, *testing.T){
		"credentials":   (*recipeSite).checkCredentials,
		"variants":      (*recipeSite).checkVariants,
		"hosts":         (*recipeSite).checkSchemesAndHosts,
		"revalidations": func(s *recipeSite, t *testing.T) { s.checkRevalidations(t, revalidations) },
		"ranges":        (*recipeSite).checkRanges,
		"huge":          (*recipeSite).checkHugeFile,
		"uploads":       (*recipeSite).checkUploads,
		"crowd":         (*recipeSite).checkCrowd,
		"refusals":      (*recipeSite).checkRefusedPurges,
	}
	for _, recipe := range []cacheRecipe{varnishRecipe, nginxRecipe} {
		t.Run(recipe.file, func(t *testing.T) {
			t.Parallel()
			site := startRecipeSite(t, recipe)
			for _, name := range slices.Sorted(maps.Keys(cases)) {
				t.Run(name, func(t *testing.T) { cases[name](site, t) })
			}
		})
	}
}

// expectOwnPages lets two visitors take turns at a page whose response has these headers. Each must get the page that the origin makes for
// that visitor, also after a purge by the first.
func (s *recipeSite) expectOwnPages(t *testing.T, name string, response http.Header, ann, bob visit) {
	t.Helper()
	for order, visits := range [][]visit{{ann, bob, ann, bob}, {bob, ann, bob, ann}} {
		p := s.newPage(t, fmt.Sprint(name, order), func(p *recipePage, w http.ResponseWriter, r *http.Request) {
			maps.Copy(w.Header(), response)
			p.servePersonal(w, r)
		})
		for range 2 {
			for _, v := range visits {
				got := p.expectBody(v, http.StatusOK, p.personal(v))
				if vary := strings.Join(got.header["Vary"], ", "); vary != strings.Join(response["Vary"], ", ") {
					t.Errorf("%s has Vary: %s", p.path, vary)
				}
			}
			p.change(visits[0])
			if !isSameSite(ann, bob) {
				p.change(visits[1])
			}
		}
	}
}

// isSameSite reports whether one purge must remove the pages of both visits.
func isSameSite(a, b visit) bool {
	spellings := []string{"", "example.com", "Example.COM", "example.com:80", "example.com:443", "example.com."}
	return slices.Contains(spellings, a.host) && slices.Contains(spellings, b.host)
}

// forAnHour returns the headers of a response that caches may keep, with one more header.
func forAnHour(name string, values ...string) http.Header {
	return http.Header{"Cache-Control": {"max-age=3600"}, name: values}
}

func (s *recipeSite) checkCredentials(t *testing.T) {
	for _, header := range []string{"Authorization", "Cookie"} {
		ann := visitWith(header, "ann")
		s.expectOwnPages(t, header, nil, ann, visit{})
		s.expectOwnPages(t, header+"-with-age", forAnHour("Age", "0"), ann, visit{})
		s.expectOwnPages(t, header+"-of-both", forAnHour("Age", "0"), ann, visitWith(header, "bob"))
		s.expectOwnPages(t, header+"-zero", forAnHour("Age", "0"), visitWith(header, "0"), visit{}) // nginx takes this value for false
	}
	ann, bob := visitWith("X-User", "ann"), visitWith("X-User", "bob")
	s.expectOwnPages(t, "new-session", forAnHour("Set-Cookie", "session=1"), ann, bob)
	s.expectOwnPages(t, "long-cookies", forAnHour("Set-Cookie", "a="+strings.Repeat("a", 4000), "b="+strings.Repeat("b", 4000)), ann, bob)
	s.expectOwnPages(t, "private", http.Header{"Cache-Control": {"max-age=3600, private"}}, ann, bob)
	s.expectOwnPages(t, "no-store", http.Header{"Cache-Control": {"no-store"}}, ann, bob)
}

func (s *recipeSite) checkVariants(t *testing.T) {
	ann, bob := visitWith("X-User", "ann"), visitWith("X-User", "bob")
	s.expectOwnPages(t, "one", forAnHour("Vary", "X-User"), ann, bob)
	s.expectOwnPages(t, "first", forAnHour("Vary", "X-User", "Accept-Encoding"), ann, bob)
	s.expectOwnPages(t, "last", forAnHour("Vary", "Accept-Encoding", "X-User"), ann, bob)
	s.expectOwnPages(t, "all", forAnHour("Vary", "*"), ann, bob)
}

func (s *recipeSite) checkSchemesAndHosts(t *testing.T) {
	stored := []visit{
		{}, {scheme: "https"}, {host: "Example.COM"}, {host: "example.com:80"}, {scheme: "https", host: "example.com:443"},
		{host: "example.com:8080"}, {host: "www.example.com"}, {host: "[::1]:8080"}, visitWith("X-Forwarded-Proto", "https"),
	}
	for i, v := range stored {
		p := s.newPage(t, fmt.Sprint("stored", i), (*recipePage).servePublic)
		p.awaitHit(v, http.StatusOK, p.personal(v))
	}
	all := append(stored, visit{host: "example.com:443"}, visit{scheme: "https", host: "example.com:80"}, visit{host: "example.com."},
		visitWith("X-Forwarded-Host", "other.example"), visitWith("X-Forwarded-Proto", "https, http"))
	for i, v := range all {
		s.expectOwnPages(t, fmt.Sprint(i, "-and-http"), forAnHour("Age", "0"), v, visit{})
		s.expectOwnPages(t, fmt.Sprint(i, "-and-https"), forAnHour("Age", "0"), v, visit{scheme: "https"})
	}
}

// checkRevalidations has a page that expires at once, until the origin has confirmed it so many times.
func (s *recipeSite) checkRevalidations(t *testing.T, count int64) {
	var confirmed atomic.Int64
	p := s.newPage(t, "page", func(p *recipePage, w http.ResponseWriter, r *http.Request) {
		tag := fmt.Sprintf(`"%d"`, p.version.Load())
		w.Header().Set("Etag", tag)
		if confirmed.Load() >= count {
			p.servePublic(w, r) // so that no fetch runs during the purge
			return
		}
		w.Header().Set("X-Accel-Expires", "@1")
		if r.Header.Get("If-None-Match") != tag {
			p.servePersonal(w, r)
			return
		}
		confirmed.Add(1)
		w.WriteHeader(http.StatusNotModified)
	})
	for isFresh := false; !isFresh; {
		got := p.expectBody(visit{}, http.StatusOK, p.personal(visit{}))
		if got.header["Vary"] != nil || p.fetches.Load() > 10*count {
			t.Fatalf("after %d fetches, of which %d were revalidations, the page has %v", p.fetches.Load(), confirmed.Load(), got.header)
		}
		isFresh = got.header.Get("Cache-Control") != ""
	}
	p.expectPurgeWorks()
}

// checkRanges has files whose whole download stalls in the middle, until the parts have been served.
func (s *recipeSite) checkRanges(t *testing.T) {
	const size = 2 << 20
	content := func(p *recipePage) string { return strings.Repeat(fmt.Sprintf("%7d.", p.version.Load()), size/8) }
	stalled, resume := context.WithCancel(t.Context())
	defer resume()
	serve := func(p *recipePage, w http.ResponseWriter, r *http.Request) {
		maps.Copy(w.Header(), forAnHour("Etag", fmt.Sprintf(`"%d"`, p.version.Load())))
		if r.Method == http.MethodGet && r.Header.Get("Range") == "" {
			w = &stallingWriter{ResponseWriter: w, left: size / 2, resumed: stalled.Done()}
		}
		http.ServeContent(w, r, "video.mp4", time.Time{}, strings.NewReader(content(p)))
	}
	tail, other := visitWith("Range", fmt.Sprintf("bytes=%d-", size-8)), s.newPage(t, "other", (*recipePage).servePublic)
	f := func(name string, first visit, status int) *recipePage {
		p := s.newPage(t, name, serve)
		p.expect(first, status)
		other.expect(visit{}, http.StatusOK) // the proxy would use the same connection
		return p
	}
	f("tail", tail, http.StatusPartialContent)
	f("suffix", visitWith("Range", "bytes=-8"), http.StatusPartialContent)
	f("head", visit{method: http.MethodHead}, http.StatusOK)
	f("unchanged", visitWith("If-None-Match", `"0"`), http.StatusNotModified)
	p := f("start", visitWith("Range", "bytes=0-99999"), http.StatusPartialContent)
	p.expectBody(tail, http.StatusPartialContent, "      0.") // while the cache fetches the file

	resume()
	p.awaitHit(tail, http.StatusPartialContent, "      0.")
	p.expectBody(visit{}, http.StatusOK, content(p))
	p.change(visit{})
	p.expectBody(tail, http.StatusPartialContent, "      1.")
	p.expectBody(visit{}, http.StatusOK, content(p))
}

// stallingWriter waits after the first bytes of a body.
type stallingWriter struct {
	http.ResponseWriter
	left    int
	resumed <-chan struct{}
}

func (w *stallingWriter) Write(data []byte) (int, error) {
	if w.left <= 0 {
		<-w.resumed
	}
	w.left -= len(data)
	return w.ResponseWriter.Write(data)
}

// checkHugeFile has a file that is larger than Varnish's storage.
func (s *recipeSite) checkHugeFile(t *testing.T) {
	content := make([]byte, 51e6)
	p := s.newPage(t, "file", func(_ *recipePage, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=3600")
		http.ServeContent(w, r, "disk.img", time.Time{}, bytes.NewReader(content))
	})
	if got := p.expect(visit{}, http.StatusOK); len(got.body) != len(content) {
		t.Errorf("the file has %d bytes", len(got.body))
	}
}

// checkUploads sends bodies to a stored page, with and without a length.
func (s *recipeSite) checkUploads(t *testing.T) {
	content := bytes.Repeat([]byte("a photo."), 3<<20/8)
	p := s.newPage(t, "photos", func(p *recipePage, w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			p.servePublic(w, r)
			return
		}
		body, err := io.ReadAll(r.Body)
		w.Header().Set("Cache-Control", "max-age=3600")
		fmt.Fprint(w, bytes.Equal(body, content), err)
	})
	p.awaitHit(visit{}, http.StatusOK, p.personal(visit{}))
	for _, method := range []string{http.MethodPost, http.MethodPut} {
		p.expectBody(visit{method: method, body: bytes.NewReader(content)}, http.StatusOK, "true <nil>")
		p.expectBody(visit{method: method, body: io.MultiReader(bytes.NewReader(content))}, http.StatusOK, "true <nil>")
	}
	p.expectBody(visit{}, http.StatusOK, p.personal(visit{}))
	p.expectPurgeWorks()
}

// checkCrowd wants one fetch for many requests of a cold page. A busy machine can outlast nginx's lock, so it tries further pages.
func (s *recipeSite) checkCrowd(t *testing.T) {
	attempts := 0
	wait.For(t, "a crowd that causes one fetch", func() bool {
		attempts++
		p := s.newPage(t, fmt.Sprint(attempts), func(p *recipePage, w http.ResponseWriter, r *http.Request) {
			time.Sleep(200 * time.Millisecond) // the crowd gathers
			p.servePublic(w, r)
		})
		var crowd sync.WaitGroup
		for range 30 {
			crowd.Go(func() {
				if got, err := p.try(visit{}); err != nil || string(got.body) != p.personal(visit{}) {
					t.Errorf("one of the crowd gets %d %q, %v", got.status, got.body, err)
				}
			})
		}
		crowd.Wait()
		isOne := p.fetches.Load() == 1
		p.expectPurgeWorks()
		return isOne
	})
}

// checkRefusedPurges: a purge that the cache does not carry out gets an error, removes nothing, and does not reach the origin.
func (s *recipeSite) checkRefusedPurges(t *testing.T) {
	p := s.newPage(t, "page", (*recipePage).servePublic)
	visits := []visit{{}, {scheme: "https"}}
	for _, v := range visits {
		p.awaitHit(v, http.StatusOK, p.personal(v))
	}
	fetched := p.fetches.Load()
	for _, chain := range []string{"127.0.0.99", "127.0.0.1, 127.0.0.99"} {
		p.expect(visit{method: "PURGE", header: http.Header{"X-Forwarded-For": {chain}}}, http.StatusForbidden)
	}
	for _, method := range []string{"PURGEKEYS", "SOFTPURGE"} {
		p.expect(visit{method: method}, http.StatusMethodNotAllowed)
	}
	for _, v := range visits {
		p.expect(v, http.StatusOK)
	}
	if more := p.fetches.Load() - fetched; more > 0 {
		t.Errorf("the origin has got %d requests", more)
	}
}
