package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// The help of stead sidecar has each flag once, and begins with the usual ones.
func TestSidecarHelpHasEachFlagOnce(t *testing.T) {
	command := sidecarCommand()
	help := command.UsageString()
	command.Flags().VisitAll(func(flag *pflag.Flag) {
		if count := strings.Count(help, "\n      --"+flag.Name+" "); count != 1 && !flag.Hidden {
			t.Errorf("--%s is listed %d times", flag.Name, count)
		}
	})
	if !strings.Contains(help, "Usual flags:\n      --id ") {
		t.Errorf("the usual flags do not come first:\n%s", help)
	}
}
