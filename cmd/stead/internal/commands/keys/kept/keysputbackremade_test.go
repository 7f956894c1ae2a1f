package kept

import (
	"strings"
	"testing"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/internal/nodecall"
)

// remadeAt is filesAt for a key in which all directories were made again.
func remadeAt(text string) []api.KeptFile {
	files := filesAt(text)
	for i, file := range files {
		if isDeletedDirectory(file) {
			files[i].Version = nodecall.KeptReplaced
		}
	}
	return files
}

func TestSettleRemade(t *testing.T) {
	f := func(chosen, later, want string, wanted ...string) {
		t.Helper()
		files, err := settleRemade(remadeAt(chosen), remadeAt(later), wanted)
		var names []string
		for _, file := range files {
			names = append(names, file.Name)
		}
		if got := strings.Join(names, " "); got != want || (err != nil) != (want == "") {
			t.Errorf("%s, later %s: got %q and %v, want %q", chosen, later, got, err, want)
		}
	}
	f("d/@2 d/e/@1 d/e/a@1", "", "d/@2 d/e/@1 d/e/a@1")
	f("d/@1 d/a@2", "", "d/a@2") // the file is from the present directory
	f("d/@1 dirt@1", "", "dirt@1")
	f("d/a@1", "d/b@2 d/@2 e/@2 d/@3", "d/@2 d/a@1")
	f("d/@1", "", "")
	f("d/@1", "", "d/@1", "d/@1")
}

func TestCheckRemade(t *testing.T) {
	f := func(chosen, want string) {
		t.Helper()
		err := checkRemade(remadeAt(chosen))
		advice := exit.NextStep(err)
		if (err != nil) != (want != "") || !strings.Contains(advice, want) {
			t.Errorf("%s: got %v and %q, want %q", chosen, err, advice, want)
		}
	}
	f("d/@2 d/a@1 d/b@2 e@3", "")
	f("d/@2 d/a@1 d/new/a@9 d/new/b@5", "--since 1970-01-01T00:00:01Z --until 1970-01-01T00:00:04.999999999Z")
}
