package archiving_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive/archivefill"
)

// TestRebuild: a new cluster gets the last state or an earlier one, and no key that was erased.
func TestRebuild(t *testing.T) {
	inRig(t, func(t *testing.T, lost *rig) {
		lost.write("older", "from before the archive")
		lost.enable()
		lost.write("acme", "one")
		lost.write("erased", "secret")
		moment := time.Now()
		lost.write("acme", "two")
		lost.write("later", "new")
		lost.stop()

		f := func(at time.Time, want map[string]string) {
			t.Helper()
			r := openRig(t, lost.site)
			defer r.stop()
			r.noteErased("erased")
			asked := archivefill.Request{ArchiveLocation: r.location(), ID: archiveID, At: at}
			for key := range want {
				asked.Slots = append(asked.Slots, r.slot(key))
			}
			slices.Sort(asked.Slots)
			if _, err := post[archivefill.Event](r, archivefill.FillName, asked); api.CodeOf(err) != api.CodeNoRing {
				t.Errorf("a node that serves clients: %v", err)
			}
			r.node.Restrictions.Replace(&api.Restrictions{Rebuild: &api.ArchiveRebuild{Archive: archiveID, At: at}}, nil)
			surveys, err := post[archivefill.Survey](r, archivefill.SurveyName, asked)
			if err != nil || len(surveys[0].Losses)+len(surveys[0].Faults) > 0 {
				t.Fatalf("the survey: %+v, %v", surveys, err)
			}
			events, err := post[archivefill.Event](r, archivefill.FillName, asked)
			if err != nil || slices.ContainsFunc(events, func(e archivefill.Event) bool { return e.Failed != nil }) {
				t.Fatalf("the fill: %+v, %v", events, err)
			}
			for key, value := range want {
				r.want(key, value)
			}
		}
		f(time.Time{}, map[string]string{"older": "from before the archive", "acme": "two", "later": "new", "erased": ""})
		f(moment, map[string]string{"older": "from before the archive", "acme": "one", "later": "", "erased": ""})
	})
}
