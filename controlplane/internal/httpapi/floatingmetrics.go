package httpapi

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var floatingHeld = prometheus.NewDesc("stead_floating_address_held",
	"1 if the proxy has the floating address, 0 if it is only configured with it; only the leader knows.", []string{"address", "proxy"}, nil)

// floatingCollector exports which proxy has which floating address.
type floatingCollector struct{ control Control }

// Describe implements prometheus.Collector.
func (floatingCollector) Describe(out chan<- *prometheus.Desc) { out <- floatingHeld }

// Collect implements prometheus.Collector.
func (c floatingCollector) Collect(out chan<- prometheus.Metric) {
	for _, proxy := range c.control.Beats.Proxies(time.Now()) {
		for _, address := range proxy.FloatingAddresses {
			out <- prometheus.MustNewConstMetric(floatingHeld, prometheus.GaugeValue, 1, address, string(proxy.ID))
		}
		for _, other := range proxy.FloatingStandby {
			out <- prometheus.MustNewConstMetric(floatingHeld, prometheus.GaugeValue, 0, other.Address, string(proxy.ID))
		}
	}
}
