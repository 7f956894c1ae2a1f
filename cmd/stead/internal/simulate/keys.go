package simulate

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/stead-io/stead/cmd/stead/internal/keyfile"
)

// ErrNoKeys means that a file has no keys.
var ErrNoKeys = errors.New("it has no keys")

// GeneratedKeys returns a Source of config.Keys keys: key-0, key-1 and so on.
func GeneratedKeys(config Config) Source {
	hasher := config.hasher()
	next := 0
	key := make([]byte, 0, 32)
	return func(hashes []uint64) (int, error) {
		count := min(len(hashes), config.Keys-next)
		for i := range count {
			key = strconv.AppendInt(append(key[:0], "key-"...), int64(next), 10)
			hashes[i] = hasher.Hash(key)
			next++
		}
		return count, nil
	}
}

// KeysFromLines returns a Source that reads one key per line. It reads them as keyfile.Reader.NextCell does.
func KeysFromLines(config Config, file io.Reader) Source {
	hasher := config.hasher()
	lines := keyfile.NewReader(file, false)
	keys := 0
	return func(hashes []uint64) (count int, err error) {
		for ; count < len(hashes); count++ {
			line, err := lines.NextCell()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return 0, err
			}
			hashes[count] = hasher.Hash(line.Key)
		}
		keys += count
		switch {
		case keys == 0:
			return 0, ErrNoKeys
		case keys > KeysMax:
			return 0, fmt.Errorf("it has more than %d keys", KeysMax)
		}
		return count, nil
	}
}
