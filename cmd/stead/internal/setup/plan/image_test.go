package plan

import (
	"strings"
	"testing"
	"time"

	"github.com/stead-io/stead/cmd/stead/internal/setup/spec"
)

func TestImageIsDeployedWhenItChanges(t *testing.T) {
	var settings Settings
	f := func(image string, change func(*Input), endsWell bool, want string) {
		t.Helper()
		in := perKey("")
		in.Command, in.Applied, in.Modified = nil, settings, func(string) time.Time { return time.Time{} }
		in.set(spec.Image, "image", image)
		change(in)
		p := expectPlan(t, in)
		if got := strings.Join(p.Steps[len(p.Steps)-1].Deploy, " "); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
		if settings = p.Settings; endsWell {
			settings = settings.Completed()
		}
	}
	plain := func(*Input) {}
	flags := func(in *Input) {
		in.set(spec.Image, "command", "serve", "--all")
		in.set(spec.Image, "volume")
	}
	f("notes:1", plain, false, "--reset --health= --image=notes:1 --")
	f("notes:1", plain, true, "--reset --health= --image=notes:1 --")
	f("notes:1", plain, true, "")
	f("notes:1", flags, true, "--reset --health= --volume= -- serve --all")
	f("notes:2", flags, true, "--reset --health= --image=notes:2 --volume= -- serve --all")
	f("notes:2", plain, true, "--reset --health= --")
	f("notes:2", func(in *Input) { in.set(spec.Node, "health", "/up") }, true, "--reset --health=/up --")
	f("notes:3", func(in *Input) { in.Rebuilds = true }, true, "")
}
