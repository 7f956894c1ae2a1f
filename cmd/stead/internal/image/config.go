package image

import (
	"path"
	"slices"
	"strconv"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/nodecall/releasecall"
)

// exposedMax is how many ports a release lists. An image may expose a range of thousands.
const exposedMax = 16

// takeConfig sets what the image says about its program, except for the volumes. It leaves the port unset if that is unclear.
func (s *Source) takeConfig(config v1.Config) {
	image, settings := &s.Image, &s.Image.Settings
	for _, variable := range config.Env {
		if strings.Index(variable, "=") > 0 { // Docker leaves others unset
			image.Env = append(image.Env, variable)
		}
	}
	if len(config.Entrypoint) > 0 && config.Entrypoint[0] != "" {
		settings.Entrypoint = releasecall.KeepText(config.Entrypoint)
	}
	settings.Command = releasecall.KeepText(config.Cmd)
	image.HealthCheck = healthCheckOf(config)
	if len(image.HealthCheck) > 0 {
		image.HealthCheckTimeout = api.Duration(max(0, config.Healthcheck.Timeout))
	}
	settings.User = strings.TrimSuffix(config.User, ":")
	if config.WorkingDir != "" {
		settings.WorkDir = path.Join("/", config.WorkingDir)
	}
	if config.StopSignal != "" {
		var isKnown bool
		if settings.StopSignal, isKnown = ParseSignal(config.StopSignal); !isKnown {
			s.UnknownSignal = config.StopSignal
		}
	}
	if image.Exposed = tcpPorts(config.ExposedPorts); len(image.Exposed) == 1 {
		settings.Port = image.Exposed[0]
	}
}

// healthCheckOf returns an empty list for an image without a check. Like Docker, it ignores a kind of check that it does not know.
func healthCheckOf(config v1.Config) []string {
	if config.Healthcheck == nil || len(config.Healthcheck.Test) < 2 || config.Healthcheck.Test[1] == "" {
		return []string{}
	}
	switch kind, words := config.Healthcheck.Test[0], config.Healthcheck.Test[1:]; {
	case kind == "CMD":
		return words
	case kind == "CMD-SHELL" && len(config.Shell) > 0:
		return slices.Concat(config.Shell, words)
	case kind == "CMD-SHELL":
		return slices.Concat([]string{"/bin/sh", "-c"}, words)
	default:
		return []string{}
	}
}

func tcpPorts(exposed map[string]struct{}) (ports []int) {
	for name := range exposed {
		if port, err := strconv.ParseUint(strings.TrimSuffix(strings.ToLower(name), "/tcp"), 10, 16); err == nil && port > 0 {
			ports = append(ports, int(port))
		}
	}
	slices.Sort(ports)
	ports = slices.Compact(ports)
	return ports[:min(len(ports), exposedMax)]
}

// signals are those of Linux, from number 1 on. The command may run on another system.
var signals = strings.Fields(`HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP TSTP TTIN TTOU URG XCPU XFSZ
	VTALRM PROF WINCH IO PWR SYS`)

// The real-time signals of the C library.
const (
	realTimeMin = 34
	realTimeMax = 64
)

// ParseSignal returns the number that a signal such as SIGQUIT, QUIT, 3 or SIGRTMIN+3 has on Linux.
func ParseSignal(text string) (number int, ok bool) {
	name := strings.TrimPrefix(strings.ToUpper(text), "SIG")
	if index := slices.Index(signals, name); index >= 0 {
		return index + 1, true
	}
	first := 0
	if offset, isRealTime := strings.CutPrefix(name, "RTMIN"); isRealTime {
		first, name = realTimeMin, "0"+strings.TrimPrefix(offset, "+")
	}
	offset, err := strconv.ParseUint(name, 10, 8)
	number = first + int(offset)
	if err != nil || number < 1 || number > realTimeMax {
		return 0, false
	}
	return number, true
}
