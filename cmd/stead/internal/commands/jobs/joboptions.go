package jobs

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
)

// OptionFlags are the flags for api.JobOptions.
type OptionFlags struct {
	rate        string
	maxFailures int64
}

// Add adds the flags to a set, with a default for --max-failures.
func (f *OptionFlags) Add(flags *pflag.FlagSet, maxFailures int64) {
	flags.StringVar(&f.rate, "rate", "", "at most this many `requests` in the whole cluster, such as 50/s, 600/m or 1000/h; none: no limit")
	flags.Int64Var(&f.maxFailures, "max-failures", maxFailures,
		"pause the job when more than this `number` of keys have failed; a higher one also lets more keys run at a time")
}

// Options returns what the flags set.
func (f *OptionFlags) Options(flags *pflag.FlagSet) (options api.JobOptions, err error) {
	if flags.Changed("max-failures") {
		options.MaxFailures = &f.maxFailures
	}
	if flags.Changed("rate") {
		options.Rate = new(float64)
		if *options.Rate, err = parseJobRate(f.rate); err != nil {
			return options, err
		}
	}
	if problem := options.Validate(); problem != nil {
		return options, exit.AsUsage(problem)
	}
	return options, nil
}

// parseJobRate returns requests per second. A number without a unit is that.
func parseJobRate(text string) (float64, error) {
	if text == "none" {
		return 0, nil
	}
	number, unit, hasUnit := strings.Cut(text, "/")
	per := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour}[unit]
	if !hasUnit {
		per = time.Second
	}
	count, err := strconv.ParseFloat(number, 64)
	if err != nil || per == 0 || !(count > 0) {
		return 0, exit.Usage("--rate is a number above 0 with /s, /m or /h, or none; not %q", text)
	}
	return count / per.Seconds(), nil
}
