//go:build e2e && linux

package ordinary

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stead-io/stead/tests/cluster"
)

// logFile has the whole output of a process.
type logFile struct {
	t          *testing.T
	process    string
	path       string
	takenBytes int
}

func keepLog(t *testing.T, process *cluster.Process) *logFile {
	dir := t.TempDir()
	if *logsFlag != "" {
		dir = filepath.Join(*logsFlag, filepath.Base(t.Name()))
	}
	must(t, os.MkdirAll(dir, 0o755))
	file, err := os.Create(filepath.Join(dir, process.Name+".log"))
	must(t, err)
	t.Cleanup(func() { file.Close() })
	process.CopyOutput(file)
	return &logFile{t: t, process: process.Name, path: file.Name()}
}

func (l *logFile) all() string { return readFile(l.t, l.path) }

// take returns the whole lines that it has not returned before.
func (l *logFile) take() string {
	text := l.all()[l.takenBytes:]
	end := strings.LastIndexByte(text, '\n') + 1
	l.takenBytes += end
	return text[:end]
}
