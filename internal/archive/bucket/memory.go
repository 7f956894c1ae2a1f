package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"
)

// ErrShort says that an object ends before the range that was asked for.
var ErrShort = errors.New("the object is too short")

// Memory is a Bucket in memory. Its zero value is empty.
type Memory struct {
	mu      sync.Mutex
	objects map[string]stored
}

type stored struct {
	data     []byte
	modified time.Time
}

// Put implements Bucket.
func (m *Memory) Put(_ context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.objects == nil {
		m.objects = make(map[string]stored)
	}
	m.objects[name] = stored{bytes.Clone(data), time.Now()}
	return nil
}

// Get implements Bucket.
func (m *Memory) Get(_ context.Context, name string) ([]byte, error) {
	data, err := m.find(name)
	return bytes.Clone(data), err
}

// GetRange implements Bucket.
func (m *Memory) GetRange(_ context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := m.find(name)
	if err != nil {
		return nil, err
	}
	if offset+length > int64(len(data)) {
		return nil, fmt.Errorf("cannot read %s: %w", name, ErrShort)
	}
	return bytes.Clone(data[offset:][:length]), nil
}

func (m *Memory) find(name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	object, exists := m.objects[name]
	if !exists {
		return nil, fmt.Errorf("cannot read %s: %w", name, fs.ErrNotExist)
	}
	return object.data, nil
}

// List implements Bucket.
func (m *Memory) List(_ context.Context, dir string) (found []Object, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, object := range m.objects {
		if strings.HasPrefix(name, dir) {
			found = append(found, Object{Name: name, Size: int64(len(object.data)), Modified: object.modified})
		}
	}
	slices.SortFunc(found, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

// Dirs implements Bucket.
func (m *Memory) Dirs(ctx context.Context) (dirs []string, _ error) {
	all, err := m.List(ctx, "")
	for _, object := range all {
		if dir, _, isBelow := strings.Cut(object.Name, "/"); isBelow {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), err
}

// Delete implements Bucket.
func (m *Memory) Delete(_ context.Context, names ...string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range names {
		delete(m.objects, name)
	}
	return nil
}
