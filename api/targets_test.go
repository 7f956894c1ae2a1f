package api

import "testing"

func TestMetricsURL(t *testing.T) {
	f := func(address, entry, want string) {
		t.Helper()
		got := "refused"
		found, err := Registration{Address: address, Meta: map[string]string{MetaMetrics: entry}}.MetricsURL()
		if err == nil {
			got = found.String()
		}
		if got != want {
			t.Errorf("%s at %s: got %s, want %s", entry, address, got, want)
		}
	}
	f("web1:80", "http://:9113/metrics", "http://web1:9113/metrics")
	f("h2c://[fd00::1]:80", "https://:9113/actuator/prometheus", "https://[fd00::1]:9113/actuator/prometheus")
	f("web1:80", "http://10.1.0.1:9113/metrics", "http://10.1.0.1:9113/metrics")
	for _, entry := range []string{
		"", ":9113", "web1:9113", "/metrics", "http://web1/metrics", "http://:9113", "http://0.0.0.0:9113/metrics", "ftp://:21/metrics",
		"http://ann:secret@:9113/metrics", "http://:9113/metrics?format=text", "http://:0/metrics",
	} {
		f("web1:80", entry, "refused")
	}
}
