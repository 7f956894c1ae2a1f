//go:build chaos

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"

	"github.com/stead-io/stead/api"
)

// flip is a bit of a file to invert.
type flip struct {
	path string
	at   int64
	bit  byte
}

// flipBytes damages files of a running node. The node must find that out, by a request or by its check, start again by itself, and get its
// slots back from the other replicas. If slots have no second copy, it damages nothing.
func (n *nemesis) flipBytes(ctx context.Context, s Fault) error {
	if err := n.observer.awaitSteady(ctx, n.observer.missingReplicas); err != nil || n.cluster.config.Replicas == 1 {
		return err
	}
	random, repairs := rand.New(rand.NewPCG(uint64(s.Length), 0)), n.cluster.path(s.Victim, "log", "repairs.json")
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	failure, isSound := os.RemoveAll(repairs), true // so that the disk does not count as one that keeps failing
	err := await(ctx, s.Victim+" to repair its damaged files", func(ctx context.Context) bool {
		if isSound && failure == nil { // nothing is damaged yet, or the files were deleted in time
			failure = flipSome(n.cluster.path(s.Victim), random)
		}
		isSound = n.cluster.checkFiles(ctx, s.Victim)
		return isSound && exists(repairs) && !exists(n.cluster.path(s.Victim, "log", "damaged")) || failure != nil
	})
	if err = errors.Join(err, failure); err != nil {
		return err
	}
	if err := n.cluster.awaitReady(ctx, s.Victim); err != nil {
		return err
	}
	return n.observer.awaitSteady(ctx, n.observer.missingReplicas)
}

// checkFiles has a node write what it has in memory to files, and read all of them. It reports whether the node has called them sound.
func (l *Cluster) checkFiles(ctx context.Context, node string) (isSound bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+l.at(node, nodePort)+"/.stead/check", nil)
	if err != nil {
		return false
	}
	request.Header.Set(api.HeaderActor, "chaos")
	response, err := l.probe.Transport.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var found api.FilesCheck
	return response.StatusCode == http.StatusOK && json.NewDecoder(response.Body).Decode(&found) == nil && found.Damaged == ""
}

// flipSome inverts a bit in some tables and files of large values of a data directory: of the store, the log or the alarms.
func flipSome(dir string, random *rand.Rand) error {
	const filesMax = 3
	var paths []string
	for _, pattern := range []string{"*/*.sst", "*/*.blob", "log/*/*.sst", "log/*/*.blob"} {
		found, _ := filepath.Glob(filepath.Join(dir, pattern)) // the patterns are valid
		paths = append(paths, found...)
	}
	for _, i := range random.Perm(len(paths))[:min(len(paths), filesMax)] {
		if info, err := os.Stat(paths[i]); err == nil && info.Size() > 0 {
			f := flip{path: paths[i], at: random.Int64N(info.Size()), bit: 1 << random.IntN(8)}
			if err := f.invert(); err != nil {
				return err
			}
		}
	}
	return nil
}

// invert inverts the bit, unless the node has deleted the file.
func (f flip) invert() error {
	file, err := os.OpenFile(f.path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot flip a bit: %w", err)
	}
	var value [1]byte
	if _, err = file.ReadAt(value[:], f.at); err == nil {
		value[0] ^= f.bit
		_, err = file.WriteAt(value[:], f.at)
	}
	return errors.Join(err, file.Close())
}
