package main

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
)

func fakeTraffic() api.Traffic {
	rates := func(rate float64) api.TrafficRates {
		return api.TrafficRates{Rate: rate, Errors: rate / 100, P50: .9, P99: 14.2}
	}
	return api.Traffic{
		Window: api.Duration(10 * time.Second), Measured: api.Duration(10 * time.Second), TrafficRates: rates(812.5),
		Nodes: []api.NodeTraffic{
			{ID: "n1", TrafficRates: rates(400)}, {ID: "n2"}, {ID: "n3", TrafficRates: rates(112.5), Slow: "p99 is 14 times that of the other nodes"}, {ID: "n4", TrafficRates: rates(300)},
			{ID: "n5", TrafficRates: rates(100), Failing: "1 % of its responses have a status of 500 or higher"},
		},
		Proxies: []api.ProxyTraffic{{ID: "p1", TrafficRates: rates(12.5)}, {ID: "p2", TrafficRates: rates(800)}},
		Slots:   []api.SlotTraffic{{Slot: 17, Node: "n1", Rate: 120}, {Slot: 3, Rate: 1}},
		Keys: []api.KeyTraffic{
			{Key: "acme", Slot: 17, Node: "n1", Rate: 100}, {Key: "a%20%C3%A9", Slot: 17, Node: "n1", Rate: 10}, {Key: "%1B%5B2J", Slot: 3, Rate: 1},
		},
	}
}

// TestTopWithAnEarlierLeader checks that the error says what to do.
func TestTopWithAnEarlierLeader(t *testing.T) {
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		api.NewProblem(api.CodeNotFound, "/v1/traffic is not a path of the control API").WriteTo(w)
	}))
	defer earlier.Close()
	var out strings.Builder
	if code := run([]string{"top", "--control", earlier.URL}, &out, &out); code != exitFailed || !strings.Contains(out.String(), "finish the upgrade") {
		t.Errorf("exit code %d, printed %s", code, out.String())
	}
}

func TestDivideLines(t *testing.T) {
	f := func(lines int, rows, want []int) {
		t.Helper()
		if got := divideLines(lines, rows...); !slices.Equal(got, want) {
			t.Errorf("%d lines for %v: %v, want %v", lines, rows, got, want)
		}
	}
	f(10, []int{100, 2, 100}, []int{4, 2, 4})
	f(10, []int{1, 2, 3}, []int{1, 2, 3})
	f(-3, []int{1, 2, 3}, []int{0, 0, 0})
	f(unlimited, []int{10_000, 0, 20}, []int{10_000, 0, 20})
}

func TestLiveScreen(t *testing.T) {
	var out strings.Builder
	screen := newLiveScreen(&out)
	if screen.isTerminal() {
		t.Error("a strings.Builder is a terminal")
	}
	traffic := fakeTraffic()
	for height := range 40 {
		screen.size = func() (width, _ int) { return 20, height }
		out.Reset()
		screen.draw(func(lines int) []string { return topLines(&traffic, nil, "no member responds", lines) })
		lines := strings.Split(out.String(), "\r\n")
		if len(lines) > max(height, 1) {
			t.Fatalf("%d lines on a terminal with %d", len(lines), height)
		}
		for _, line := range lines {
			if text := strings.NewReplacer("\x1b[H", "", "\x1b[K", "", "\x1b[J", "").Replace(line); len([]rune(text)) > 20 {
				t.Errorf("%q is too long", text)
			}
		}
	}
	if text := out.String(); !strings.Contains(text, "no member responds") || !strings.Contains(text, "n3 ") {
		t.Errorf("the screen lacks something: %q", text)
	}
}
