package cluster

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"
)

var allocationsLine = regexp.MustCompile(`(?m)^go_memstats_mallocs_total (\S+)$`)

// CountAllocations counts the objects that programs in Go allocate until stop is called. They have their metrics at the addresses. What the
// requests for the metrics allocate does not count.
func CountAllocations(t testing.TB, addresses []string) (stop func() float64) {
	read := func() (sum float64) {
		for _, address := range addresses {
			sum += allocationsAt(t, address)
		}
		return sum
	}
	read() // the first request costs more
	first, second := read(), read()
	return func() float64 { return read() - second - (second - first) }
}

func allocationsAt(t testing.TB, address string) float64 {
	response, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	match := allocationsLine.FindSubmatch(metrics)
	if match == nil {
		t.Fatalf("%s does not count allocations: %s, %v", address, response.Status, err)
	}
	count, _ := strconv.ParseFloat(string(match[1]), 64) // Prometheus has written it
	return count
}
