package archiving_test

import (
	"testing"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/internal/archive"
	"github.com/stead-io/stead/internal/archive/bucket"
	"github.com/stead-io/stead/tests/wait"
)

// drill returns the result of an operator's drill of all keys.
func (r *rig) drill(id string) (result api.NodeDrill) {
	r.t.Helper()
	wait.For(r.t, "the drill", func() bool {
		progress, err := post[api.NodeDrill](r, "archive-drill", api.DrillRequest{ID: id, All: true})
		check(r.t, err)
		result = progress[0]
		return result.Done
	})
	return result
}

// TestDrillFindsDifferences, and the node uploads their slots again.
func TestDrillFindsDifferences(t *testing.T) {
	inRig(t, func(t *testing.T, r *rig) {
		for _, key := range []string{"same", "other", "lacking"} {
			r.write(key, "live")
		}
		r.enable()
		wait.For(t, "the drill that the node begins by itself", func() bool {
			drill := r.control.lastReport().Drill
			return drill != nil && drill.Keys == 3 && drill.Different == 0 && drill.Problem == ""
		})

		opened := archive.Open(bucket.Dir(r.dir), r.key, archiveID)
		reader, err := opened.Read(t.Context(), archive.ReadOptions{})
		check(t, err)
		var forged archive.Bundle
		for key, image := range map[string][]byte{"other": []byte("forged"), "extra": []byte("forged"), "lacking": nil} {
			line, _ := reader.Catalog().Line(r.slot(key))
			forged.Chunks = append(forged.Chunks, archive.Chunk{
				Slot: r.slot(key), Key: []byte(key), At: line.End, Time: time.Now(), IsLast: true, IsAbsent: image == nil, Data: image,
			})
		}
		check(t, opened.Upload(t.Context(), &forged))
		if result := r.drill("first"); result.Keys != 4 || result.Different != 3 {
			t.Fatalf("%+v", result)
		}
		wait.For(t, "the new uploads", func() bool {
			time.Sleep(r.settings().Round())
			result := r.drill(time.Now().String())
			return result.Keys > 0 && result.Different == 0 && result.Problem == ""
		})
	})
}
