package processmetrics

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// WithLabel returns a gatherer that gives all series of another one a label. None of them may have that label already.
// [prometheus.Gatherers] joins several such gatherers whose series differ only in the label's value.
func WithLabel(g prometheus.Gatherer, name, value string) prometheus.Gatherer {
	label := &dto.LabelPair{Name: &name, Value: &value}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()
		for _, family := range families {
			for _, series := range family.Metric {
				i, _ := slices.BinarySearchFunc(series.Label, name, func(l *dto.LabelPair, name string) int { return strings.Compare(l.GetName(), name) })
				series.Label = slices.Insert(slices.Clone(series.Label), i, label) // the collector keeps its slice for the next time
			}
		}
		return families, err
	})
}
