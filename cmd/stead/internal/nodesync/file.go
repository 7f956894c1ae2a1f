package nodesync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/nodesync/decide"
	"github.com/stead-io/stead/internal/pace"
	"github.com/stead-io/stead/internal/textfile"
)

const (
	// Limit (discovery): a file that lists servers.
	fileMax = 1 << 20
	// restTime is how long a file must have stayed the same. One that is half written can look like a valid, shorter list.
	restTime     = time.Second
	restAttempts = 10
)

// File is a source with one "[name] host:port" in each line. A comment begins with #.
type File struct{ path string }

// NewFile returns the source at a path.
func NewFile(path string) (File, error) {
	absolute, err := filepath.Abs(path)
	return File{absolute}, err
}

// Name implements Source.
func (f File) Name() string { return "file:" + strings.ToValidUTF8(f.path, "?") }

// Read implements Source. It waits for a file that has just changed.
func (f File) Read(ctx context.Context) (decide.Answer, error) {
	var before []byte
	var changedBefore time.Time
	for range restAttempts {
		content, changed, err := f.read()
		if err != nil {
			return decide.Answer{}, err
		}
		isSame := changed.Equal(changedBefore) && bytes.Equal(content, before) // the file's time may be from another clock
		if isSame || time.Since(changed) >= restTime {
			return ParseList(content)
		}
		before, changedBefore = content, changed
		if err := pace.Sleep(ctx, restTime); err != nil {
			return decide.Answer{}, err
		}
	}
	return decide.Answer{}, errors.New("it keeps changing")
}

func (f File) read() (content []byte, changed time.Time, err error) {
	info, err := os.Stat(f.path)
	if err != nil {
		return nil, changed, err
	}
	if !info.Mode().IsRegular() {
		return nil, changed, errors.New("it is not a regular file")
	}
	file, err := os.Open(f.path)
	if err != nil {
		return nil, changed, err
	}
	defer file.Close()
	content, err = io.ReadAll(io.LimitReader(file, fileMax+1))
	if err != nil {
		return nil, changed, err
	}
	if len(content) > fileMax {
		return nil, changed, errors.New("it is larger than 1 MiB")
	}
	info, err = file.Stat() // after the reading, so that a write during it shows
	if err != nil {
		return nil, changed, err
	}
	return content, info.ModTime(), nil
}

// ParseList reads the content of a File. It refuses the whole file for one wrong line. Otherwise a mistake would drain that line's node.
func ParseList(content []byte) (answer decide.Answer, err error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return answer, err
	}
	addresses, ids := make(map[api.NodeID]string), make(map[string]api.NodeID)
	for i, line := range strings.Split(string(text), "\n") {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		server, err := parseLine(words)
		address, otherID := addresses[server.ID], ids[api.HostPort(server.Address)]
		switch {
		case err != nil:
			return decide.Answer{}, fmt.Errorf("line %d: %w", i+1, err)
		case address == server.Address: // the line is there twice
		case address != "":
			return decide.Answer{}, fmt.Errorf("line %d: an earlier line has %s at %s", i+1, server.ID, address)
		case otherID != "":
			return decide.Answer{}, fmt.Errorf("line %d: an earlier line has %s at this address", i+1, otherID)
		default:
			addresses[server.ID], ids[api.HostPort(server.Address)] = server.Address, server.ID
			answer.Servers = append(answer.Servers, server)
		}
	}
	return answer, nil
}

func parseLine(words []string) (decide.Server, error) {
	address := words[len(words)-1]
	if len(words) > 2 {
		return decide.Server{}, fmt.Errorf("%q is not [name] host:port", api.Truncate(strings.Join(words, " ")))
	}
	if err := api.ValidateNodeAddress(address); err != nil {
		return decide.Server{}, fmt.Errorf("%w; a line has [name] host:port", err)
	}
	if len(words) == 1 {
		return decide.Server{ID: idOfAddress(address), Address: address}, nil
	}
	id := api.NodeID(words[0])
	return decide.Server{ID: id, Address: address}, id.Validate()
}
