package machine

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// SyncedAppends appends records of some bytes to a file and syncs each, one after another, for a while. It returns how long each took.
func SyncedAppends(t testing.TB, size int, duration time.Duration) (latencies []time.Duration) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "alone"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	record := make([]byte, size)
	for start := time.Now(); time.Since(start) < duration; {
		began := time.Now()
		_, err := file.Write(record)
		err = errors.Join(err, syscall.Fdatasync(int(file.Fd())))
		if err != nil {
			t.Fatal(err)
		}
		latencies = append(latencies, time.Since(began))
	}
	return latencies
}
