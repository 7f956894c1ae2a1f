//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"github.com/stead-io/stead/tests/wait"
)

// volumeGroup is the fsGroup of all pods.
const volumeGroup = 65532

// makeShared makes a directory that the group of a pod can write to, but does not own.
func makeShared(path string) error {
	return errors.Join(os.MkdirAll(path, 0o755), os.Chown(path, 0, volumeGroup), os.Chmod(path, 0o775|os.ModeSetgid))
}

// volume returns the directory with a volume. Like a kubelet, it waits for Secrets.
func (p *pod) volume(ctx context.Context, name string) (string, error) {
	for _, volume := range p.template.Spec.Volumes {
		switch {
		case volume.Name != name:
			continue
		case volume.EmptyDir != nil:
			path := filepath.Join(p.cluster.dir, "empty", p.name, p.host, name)
			return path, makeShared(path)
		case volume.Secret != nil:
			err := wait.Poll(ctx, func() error {
				if p.cluster.api.Secret(volume.Secret.SecretName) == nil {
					return fmt.Errorf("there is no Secret %s", volume.Secret.SecretName)
				}
				return nil
			})
			if err != nil {
				return "", fmt.Errorf("%w: %w", err, ctx.Err())
			}
			return p.writeFiles(p.cluster.api.Secret(volume.Secret.SecretName))
		}
		return "", fmt.Errorf("the test does not know the kind of volume %s", name)
	}
	path := filepath.Join(p.cluster.dir, "claims", name+"-"+p.name) // as other pods of this name have left it
	return path, makeShared(path)
}

// writeFiles writes the files of a Secret or service account as a kubelet does: as links into a directory that can be replaced.
func (p *pod) writeFiles(files map[string][]byte) (string, error) {
	const revision = "..revision-1"
	dir, err := os.MkdirTemp(p.cluster.dir, "files-")
	if err == nil {
		err = errors.Join(os.Chmod(dir, 0o755), os.Mkdir(filepath.Join(dir, revision), 0o755), os.Symlink(revision, filepath.Join(dir, "..data")))
	}
	for name, content := range files {
		path := filepath.Join(dir, revision, name)
		err = errors.Join(err, os.WriteFile(path, content, 0o440), os.Chown(path, 0, volumeGroup), os.Symlink("..data/"+name, filepath.Join(dir, name)))
	}
	return dir, err
}

// tail keeps the last part of a container's log.
type tail struct {
	mu  sync.Mutex
	end []byte
}

const tailMax = 16 << 10

func (l *tail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end = append(l.end, p...)
	if len(l.end) > 2*tailMax {
		l.end = bytes.Clone(l.end[len(l.end)-tailMax:])
	}
	return len(p), nil
}

func (l *tail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.end[max(0, len(l.end)-tailMax):])
}
