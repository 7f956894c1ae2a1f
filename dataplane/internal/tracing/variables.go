package tracing

import (
	"cmp"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/stead-io/stead/internal/build"
)

// serviceName is the default of OTEL_SERVICE_NAME.
const serviceName = "stead-proxy"

// resourceAttributes returns the attributes that identify this process in all spans. OTEL_RESOURCE_ATTRIBUTES can override them and add
// others, and OTEL_SERVICE_NAME overrides both.
func resourceAttributes(instance string, logger *slog.Logger) (all attributes) {
	values := map[string]string{"service.name": serviceName, "service.version": build.This().Version, "service.instance.id": instance}
	maps.Copy(values, readPairs("OTEL_RESOURCE_ATTRIBUTES", logger, func(name, _ string) bool { return name != "" }))
	values["service.name"] = cmp.Or(variable("OTEL_SERVICE_NAME"), values["service.name"])
	for _, name := range slices.Sorted(maps.Keys(values)) {
		all.anyText(strings.ToValidUTF8(name, "\uFFFD"), values[name])
	}
	return all
}

// requestHeader returns the headers for the collector, such as its credentials.
func requestHeader(logger *slog.Logger) http.Header {
	header := http.Header{"User-Agent": {serviceName + "/" + build.This().Version}}
	isValid := func(name, value string) bool {
		return httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(value)
	}
	for name, value := range readPairs(exporterVariable("HEADERS"), logger, isValid) {
		header.Set(name, value)
	}
	return header
}

func wantsGzip() bool { return strings.EqualFold(variable(exporterVariable("COMPRESSION")), "gzip") }

// exporterVariable returns the name of the variable for a setting of the exporter. The one for traces replaces the one for all signals.
func exporterVariable(setting string) string {
	if name := "OTEL_EXPORTER_OTLP_TRACES_" + setting; variable(name) != "" {
		return name
	}
	return "OTEL_EXPORTER_OTLP_" + setting
}

func variable(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// readPairs reads a variable of the form NAME=VALUE,NAME=VALUE, whose values may be percent-encoded. It leaves out invalid pairs. Its
// warning does not show them, because they may be secret.
func readPairs(name string, logger *slog.Logger, isValid func(name, value string) bool) map[string]string {
	pairs := map[string]string{}
	for i, pair := range strings.FieldsFunc(variable(name), func(r rune) bool { return r == ',' }) {
		key, value, hasValue := strings.Cut(pair, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if decoded, err := url.PathUnescape(value); err == nil {
			value = decoded
		}
		if !hasValue || !isValid(key, value) {
			logger.Warn("an entry of a variable is no valid NAME=VALUE, and is ignored", "variable", name, "entry", i+1)
			continue
		}
		pairs[key] = value
	}
	return pairs
}
