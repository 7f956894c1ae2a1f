package processmetrics

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestWithLabel(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "requests", ConstLabels: prometheus.Labels{"node": "n1", "zone": "z"}}))
	families, err := prometheus.Gatherers{WithLabel(registry, "service", "a"), WithLabel(registry, "service", "b"), registry}.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, series := range families[0].Metric {
		text := ""
		for _, label := range series.Label {
			text += label.GetName() + "=" + label.GetValue() + " "
		}
		got = append(got, text)
	}
	if want := []string{"node=n1 zone=z ", "node=n1 service=a zone=z ", "node=n1 service=b zone=z "}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
