//go:build e2e && linux

package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/tests/cluster"
	"github.com/stead-io/stead/tests/internal/browser"
	"github.com/stead-io/stead/tests/tier"
)

// oddLines is a program that writes lines which could harm a page. Then it runs testdata/versioned.
const oddLines = `printf '%s\n' '<script>alert(1)</script> <b>bold</b>' 'stead: the program has failed: not really'
printf '\033[31ma\033[2Jb\342\200\256c\n'; printf '%03000d' 0; echo ' the end'
exec /usr/bin/python3 -S "$0" "$1"`

// TestConsoleOfUsage looks at the page of a key with a program: its usage, log, suspension and hosts.
func TestConsoleOfUsage(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const key = "<img src=x>"
	c := startReleases(t, cluster.Options{}, 1)
	member := inventUsage(t, c.APIs[0])
	page, visit := browser.Open(t, member.URL+"/ui/#/keys/show?key=new"), func() { c.want(url.PathEscape(key)+"/add/a", "1|") }
	page.Await("No usage is recorded for this month.", "The log has no lines yet.")

	stead(t, c.Cluster, "deploy", "notes", "--dir", "testdata/versioned", "--", "/bin/sh", "-c", oddLines, "{release}/versioned.py", "{port}")
	stead(t, c.Cluster, "keys", "create", key, "--program", "notes")
	member.life.Store(new(c.lifeOf(key)))
	visit()
	stead(t, c.Cluster, "keys", "restart", key) // stores the usage
	visit()
	pid := c.awaitProcess(key, func(detail api.KeyDetail) bool { return detail.Process.PID > 0 }).Process.PID
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	c.awaitProcess(key, func(detail api.KeyDetail) bool { return detail.Process.Crashes > 0 })
	stead(t, c.Cluster, "domains", "add", "acme.com", key)
	stead(t, c.Cluster, "domains", "add", "www.acme.com", "--redirect", "acme.com")
	stead(t, c.Cluster, "keys", "suspend", key, "--reason", "unpaid", "--message", "<i>Back</i> at 10:00")

	page.Go(member.URL + "/ui/#/keys/show?key=" + url.QueryEscape(key))
	page.Await("Key "+key, "unpaid — visitors see: <i>Back</i> at 10:00", "www.acme.com → acme.com",
		"Bytes in", "Bytes out", "Awake", "CPU time", "Stored", "in total",
		"release 1", "✓the program starts on node n1", "–the program has stopped", "✕the program has failed",
		"<script>alert(1)</script> <b>bold</b>", `a\x1B[2Jb\u{202E}c`, "stead: the program has failed: not really")
	tallPictures(t, page, 2000)("key-usage")
	if strings.Contains(page.Text(), "0 the end") {
		t.Error("a long line is not folded")
	}
	if text := page.Text(); strings.Contains(text, "[31m") || strings.Index(text, "not really") < strings.Index(text, "<b>bold</b>") {
		t.Errorf("the log has a color code, or its newest line first:\n%s", text)
	}
	turnMonths(t, c, page, member)
	page.Click(strings.Repeat("0", 160))
	page.Await("0 the end")

	member.refusal.Store(api.NewProblem(api.CodeOwnerDown, "cannot ask for the slot")) // a real member tries for seconds
	page.Await("Its usage appears here when it does.", "Its log appears here when it does.")
	tallPictures(t, page, 2000)("key-usage-node-down")
	member.refusal.Store(api.NewProblem(api.CodeUnsupported, "the level is too low"))
	page.Await("<b>bold</b>")
	c.Await("the page to leave out the usage", func(context.Context) bool {
		return !strings.Contains(page.Text(), "Usage") && !strings.Contains(page.Text(), "too low")
	})
	checkFaults(t, page)
}

func turnMonths(t *testing.T, c *releaseCluster, page *browser.Page, member *inventedUsage) {
	member.isOn.Store(true)
	page.Click("Earlier")
	page.Await("406,000in total", "peak 28,000", "812 MB", "3.36 GB", "336 h", "1.5 s", "5 MB")
	tallPictures(t, page, 2000)("key-usage-month")
	page.Click("Each day in numbers (UTC)")
	page.Await("27,000", "54 MB")
	page.Size(390, 844)
	if page.IsTooWide() {
		t.Errorf("the page is wider than a phone:\n%s", page.Text())
	}
	page.Size(1280, 900)
	tallPictures(t, page, 2000)("key-usage-days")

	c.Await("the page to read the log twice without the usage", func(context.Context) bool { return member.logs.Load() >= 2 })
	member.isOn.Store(false)
	page.Click("Earlier")
	page.Await("No usage is recorded for this month.")
	page.Click("Later")
}

// inventedUsage stands before a member. While it is on, each month has usage on its first 28 days, because a test has no past.
type inventedUsage struct {
	*httptest.Server
	isOn    atomic.Bool
	refusal atomic.Pointer[api.Problem] // if set, the response about usage; owner_down also about the key and its log
	logs    atomic.Int64                // requests for the log since the last invented usage
	life    atomic.Pointer[api.Life]    // of the key
}

func inventUsage(t *testing.T, address string) *inventedUsage {
	u := &inventedUsage{}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	u.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route, refusal := strings.TrimPrefix(r.URL.Path, "/v1/keys/"), u.refusal.Load()
		if refusal != nil && (route == "usage" || refusal.Code == api.CodeOwnerDown && (route == "show" || route == "logs")) {
			refusal.WriteTo(w)
			return
		}
		if route == "logs" {
			u.logs.Add(1)
		}
		if route != "usage" || !u.isOn.Load() {
			proxy.ServeHTTP(w, r)
			return
		}
		u.logs.Store(0)
		used := api.KeyUsage{Life: *u.life.Load()}
		for day := int64(1); day <= 28; day++ {
			used.Requests, used.BytesIn = append(used.Requests, day*1000), append(used.BytesIn, day*2e6)
			used.BytesOut, used.StoredBytes = append(used.BytesOut, (day%7+1)*30e6), append(used.StoredBytes, min(day, 10)*5e5)
			used.AwakeSeconds, used.CPUSeconds = append(used.AwakeSeconds, float64(day%2)*86400), append(used.CPUSeconds, float64(day/28)*1.5)
		}
		from, to, _ := api.UsageDays(r.URL.Query(), time.Now())
		_ = json.NewEncoder(w).Encode(api.UsagePage{From: from.Format(time.DateOnly), To: to.Format(time.DateOnly), Keys: []api.KeyUsage{used}})
	}))
	t.Cleanup(u.Close)
	return u
}
