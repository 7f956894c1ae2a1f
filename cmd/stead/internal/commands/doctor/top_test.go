package doctor

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/testkit/fakecontrol"
)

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
	screen := output.NewLiveScreen(&out)
	if screen.IsTerminal() {
		t.Error("a strings.Builder is a terminal")
	}
	traffic := serviceTraffic{Traffic: fakecontrol.Traffic()}
	for height := range 40 {
		screen.Size = func() (width, _ int) { return 20, height }
		out.Reset()
		screen.Draw(func(lines int) []string { return topLines(&traffic, "no member responds", lines) })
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

func TestTopOfServices(t *testing.T) {
	of := func(name string, rate float64) serviceTraffic {
		rates := api.TrafficRates{Rate: rate, Errors: 1, P50: rate, P99: rate}
		return serviceTraffic{Service: name, Traffic: api.Traffic{
			Window: api.Duration(time.Minute), Measured: api.Duration(time.Minute), TrafficRates: rates,
			Nodes: []api.NodeTraffic{{ID: "n1", TrafficRates: rates}}, Proxies: []api.ProxyTraffic{{ID: "p1", TrafficRates: rates}},
			Slots: []api.SlotTraffic{{Slot: 7, Rate: rate, Node: "n1"}},
		}}
	}
	traffic := of("shop", 2)
	traffic.Added = []serviceTraffic{of("blog", 5)}
	var got []string
	for _, row := range topRows(&traffic, unlimited) {
		got = append(got, strings.TrimSpace(strings.Join(row, " ")))
	}
	const want = `LAST 1m REQUESTS/S ERRORS/S P50 P99
all 7.0 2.0 - -
blog 5.0 1.0 5.0 ms 5.0 ms
shop 2.0 1.0 2.0 ms 2.0 ms

NODE REQUESTS/S ERRORS/S P50 P99
blog/n1 5.0 1.0 5.0 ms 5.0 ms
shop/n1 2.0 1.0 2.0 ms 2.0 ms

PROXY REQUESTS/S ERRORS/S P50 P99
p1 7.0 2.0 - -

SLOT REQUESTS/S NODE KEYS
blog/7 5.0 n1
shop/7 2.0 n1`
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
}
