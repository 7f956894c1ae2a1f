package connection

import (
	"testing"

	"github.com/stead-io/stead/internal/exposure"
)

func TestDevLeavesItsDirectoryToExports(t *testing.T) {
	t.Chdir(t.TempDir())
	end := AnnounceDev()
	defer end()
	if err := exposure.Check("acme.db"); err != nil {
		t.Error(err)
	}
}
