package archive

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/internal/archive/archivefill"
)

func describeSurvey(out *output.Printer, survey archivefill.Survey, service string, rebuild api.ArchiveRebuild) {
	out.Say("This cluster gets the settings, the history and the data of cluster %s, service %s, from archive %s.",
		survey.Cluster, service, rebuild.Archive)
	out.Say("The archive's last change is from %s. The nodes start again by themselves.", rebuildTime(survey.Changed))
	out.Say("At worst: %s.", DescribeWorst(survey.Until, survey.Changed))
	out.Say("Make sure that the lost cluster is off: while it is idle, the archive cannot show that.")
	if rebuild.At.IsZero() {
		out.Say("Alarms that are due are sent when the rebuild ends.")
	} else {
		out.Say("All keys return to %s, and their alarms are paused.", rebuildTime(rebuild.At))
	}
	for _, fault := range survey.Faults {
		out.Say("warning: %s", output.EscapeControls(fault))
	}
	for _, loss := range survey.Losses[:min(len(survey.Losses), LossesShown)] {
		out.Say("warning: %s", output.EscapeControls(loss.Reason))
	}
	if more := len(survey.Losses) - LossesShown; more > 0 {
		out.Say("warning: %d more slots lack changes", more)
	}
}

func printRebuilt(out *output.Printer, result archiveRebuilt) error {
	err := out.Print(result, func(t *output.Table) {
		verb := "rebuilt"
		if len(result.Losses) > 0 {
			verb = "rebuilt in part"
		} else if !result.IsServed {
			verb = "filled"
		}
		what := output.Plural(result.Slots, "slot")
		if result.Keys > 0 {
			what += ", " + output.Plural(int(result.Keys), "key")
		}
		t.Add(verb, what+", from archive "+result.Archive.ID)
		t.Add("last change", rebuildTime(result.LastChange))
		t.Add("at worst", DescribeWorst(result.Until, result.LastChange))
		if result.Erased > 0 {
			t.Add("left out", output.Plural(int(result.Erased), "key")+" erased since")
		}
		if result.IsServed {
			t.Add("new archive", cmp.Or(result.NewArchive, "none"))
		}
	})
	if err != nil || out.JSON || len(result.Losses) == 0 {
		return err
	}
	t := output.Table{Header: []string{"SLOT", "KEY", "WHAT IS LACKING"}}
	for _, loss := range result.Losses {
		slot := "any"
		if loss.Slot != nil {
			slot = fmt.Sprint(*loss.Slot)
		}
		t.Add(slot, cmp.Or(loss.Key, "any"), loss.Reason)
	}
	return t.Write(out.Stdout())
}

// DescribeWorst says how current the least current slot of an archive is. changed is the time of the last change of any slot.
func DescribeWorst(until, changed time.Time) string {
	if until.IsZero() {
		return "not known; the archive cannot show how far it has each slot"
	}
	text := "every slot has its changes up to " + rebuildTime(until)
	if lag := changed.Sub(until).Round(100 * time.Millisecond); lag > 0 {
		text += fmt.Sprintf(", %s before the last change", lag)
	}
	return text
}

// rebuildTime returns a time in UTC, to the millisecond.
func rebuildTime(at time.Time) string {
	if at.IsZero() {
		return ""
	}
	return at.UTC().Format("2006-01-02T15:04:05.000Z")
}

// lossOf returns an error if the cluster lacks something.
func lossOf(result archiveRebuilt, url string) error {
	switch {
	case len(result.Losses) == 0:
		return nil
	case !result.IsServed:
		return exit.WithAdvice(
			errors.New("the cluster lacks what is listed, and serves no key"),
			"put missing or damaged objects back and run the command again; to serve what is there, add --partial",
		)
	}
	return exit.WithAdvice(
		errors.New("the cluster is served, but lacks what is listed"),
		fmt.Sprintf("keep %s/%s, which has their earlier states; a new archive takes its place at the URL", url, result.Archive.ID),
	)
}
