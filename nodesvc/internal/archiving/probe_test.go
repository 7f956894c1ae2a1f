package archiving_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/archiveprobe"
	"github.com/stead-io/stead/internal/archive/bucket"
)

// TestDrop deletes only an archive that nothing writes to, and only what Stead has written.
func TestDrop(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		r.write("acme", "one")
		r.enable()
		const foreign = archiveID + "/in/notes.txt"
		objects := bucket.Dir(r.dir)
		check(t, objects.Put(t.Context(), foreign, []byte("not of Stead")))
		f := func(quiet time.Duration, want api.Code) {
			t.Helper()
			drop := archiveprobe.Drop{Location: r.location(), ID: archiveID, Quiet: api.Duration(quiet)}
			if _, err := post[archiveprobe.Dropped](r, archiveprobe.DropName, drop); api.CodeOf(err) != want {
				t.Fatalf("got %v, want %q", err, want)
			}
		}
		f(0, api.CodeConflict)
		r.stop()
		r = openRig(t, r.site)
		f(time.Hour, api.CodeConflict)
		f(0, "")
		if left, err := objects.List(t.Context(), archiveID+"/"); err != nil || len(left) != 1 || left[0].Name != foreign {
			t.Errorf("the drop has left %v, %v", left, err)
		}
	})
}

// TestWrongKeyIsReported: the node finds the right one in its file without a restart.
func TestWrongKeyIsReported(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		f := func(keyID, want string) {
			t.Helper()
			order := &api.ArchiveOrder{ArchiveSettings: r.settings()}
			order.KeyID = keyID
			r.control.with(func() { r.control.order = order })
			time.Sleep(time.Second)
			if got := r.control.lastReport().Problem; !strings.Contains(got, want) || want == "" && got != "" {
				t.Errorf("the node reports %q, want %q", got, want)
			}
		}
		f(archive.NewKey().ID(), "wrong key file")
		added, err := archive.AddKey(r.keyFile)
		check(t, err)
		f(added.ID(), "")
	})
}
