package scrub

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/nodesvc/internal/sticky"
)

// Pebble takes a fault in its newest write-ahead log for the end that a crash has left, does not miss a log that is gone, and deletes
// these files when it has opened. So an inspection reads them first.

// The first fields of a record in the manifest, as Pebble's VersionEdit encodes them.
const (
	tagComparer     = 1
	tagMinUnflushed = 2
)

var (
	errMissing  = errors.New("it is missing")
	errFlipped  = errors.New("a bit has flipped")
	errOutdated = errors.New("it lacks changes that were synced")
)

// inspection is what the manifest and the write-ahead logs of a database have.
type inspection struct {
	fs     vfs.FS
	dir    string
	schema Schema
	names  []string // in dir

	damage   error               // the first that was found; nil: none
	manifest string              // the name of a sound one; empty: there is none
	records  map[string][][]byte // that can be used, by the name of their file
	lost     map[api.Slot]bool   // the slots that lack writes in these records
	isCut    bool                // the records end early, so any slot may lack writes
	isUnsure bool                // the last writes are not whole, and may have been synced
}

// inspect reads the manifest and the write-ahead logs. It changes no file. An error says that the system has failed for another reason.
func inspect(files vfs.FS, dir string, schema Schema) (*inspection, error) {
	names, err := files.List(dir)
	if err != nil {
		return nil, err
	}
	in := &inspection{fs: files, dir: dir, schema: schema, names: names, records: map[string][][]byte{}, lost: map[api.Slot]bool{}}
	receipts, _ := files.List(files.PathJoin(dir, receiptsDir))
	logs := map[uint32]string{}
	for _, name := range slices.Concat(names, receipts) {
		if number := numberOf(name, "", logSuffix); number > 0 && (in.has(name) || len(readReceipts(files, dir, name)) > 1) {
			logs[number] = name
		}
	}
	if in.isNew() && len(logs) == 0 && !schema.MustExist {
		return in, nil
	}
	first, err := in.chooseManifest()
	maps.DeleteFunc(logs, func(number uint32, _ string) bool { return number < first })
	for i, number := range slices.Sorted(maps.Keys(logs)) {
		if err == nil && !in.isCut {
			err = in.readLog(logs[number], number, i == len(logs)-1)
		}
	}
	return in, err
}

func (in *inspection) has(name string) bool { return slices.Contains(in.names, name) }

func (in *inspection) isNew() bool {
	return manifestPath(in.fs, in.dir) == "" && !slices.ContainsFunc(in.names, func(name string) bool { return strings.HasSuffix(name, tableSuffix) })
}

func (in *inspection) found(name string, cause error) {
	in.damage = cmp.Or(in.damage, damaged(in.fs.PathJoin(in.dir, name), cause))
}

// chooseManifest reads the manifest that the marker names, or else a newer one. It returns the number of the first write-ahead log
// whose writes are in no table.
func (in *inspection) chooseManifest() (firstLog uint32, err error) {
	marked, newest := "", ""
	if path := manifestPath(in.fs, in.dir); path != "" {
		marked = in.fs.PathBase(path)
	} else {
		in.found("marker.manifest.*", errMissing)
	}
	for _, name := range in.names {
		if numberOf(name, manifestPrefix, "") > max(numberOf(newest, manifestPrefix, ""), numberOf(marked, manifestPrefix, "")) {
			newest = name
		}
	}
	for _, name := range []string{marked, newest} {
		if name != "" && in.manifest == "" && err == nil {
			firstLog, err = in.readManifest(name)
		}
	}
	in.isCut = in.manifest == ""
	return firstLog, err
}

func (in *inspection) readManifest(name string) (firstLog uint32, err error) {
	flushed, receipts := last(readReceipts(in.fs, in.dir, flushedName)), readReceipts(in.fs, in.dir, name)
	file, err := in.readFile(name, 0)
	if err != nil {
		return 0, err
	}
	file.synced = last(receipts).size
	end, _ := file.read(0)
	for _, record := range file.records {
		firstLog = max(firstLog, minUnflushed(record))
	}
	switch {
	case len(file.records) == 0 || end < len(file.content) && !isTornManifest(file.content):
		in.found(name, errChecksum)
	case end < last(receipts).size || flushed.number > 0 && firstLog <= flushed.number:
		in.found(name, errOutdated)
	default:
		in.manifest, in.records[name] = name, file.records
	}
	if file.isMended {
		in.found(name, errFlipped)
	}
	return firstLog, nil
}

// minUnflushed returns the first write-ahead log that a record of the manifest still needs, or 0 if it does not say.
func minUnflushed(record []byte) uint32 {
	if len(record) > 2 && record[0] == tagComparer {
		record = record[min(2+int(record[1]), len(record)):]
	}
	if len(record) == 0 || record[0] != tagMinUnflushed {
		return 0
	}
	number, _ := binary.Uvarint(record[1:])
	return uint32(number)
}

// readLog reads a write-ahead log. After a fault it continues only where a receipt says which slots that has cost, and where the next
// record begins: a value may look like records.
func (in *inspection) readLog(name string, number uint32, isNewest bool) error {
	receipts := readReceipts(in.fs, in.dir, name)
	file, err := in.readFile(name, number)
	if err != nil {
		return err
	}
	synced := last(receipts)
	file.synced = synced.size
	end, stop := file.read(0)
	for stop < synced.size && !in.isCut { // a sync may have come in the middle of the last record
		in.found(name, fmt.Errorf("it lacks a record at byte %d that was synced", end))
		in.isCut = !in.schema.NamesSlots
		next, _ := slices.BinarySearchFunc(receipts, end+1, func(r receipt, size int) int { return cmp.Compare(r.size, size) })
		for ; next < len(receipts) && end <= stop; next++ {
			for _, slot := range receipts[next].slots {
				in.lost[slot] = true
			}
			end = receipts[next].size
		}
		if !in.isCut {
			end, stop = file.read(end)
		}
	}
	if in.records[name] = file.records; file.isMended {
		in.found(name, errFlipped)
	}
	if in.isCut || file.isClosed || synced.isClosed {
		return nil
	}
	hasChunks, wasSynced := file.judgeRest(stop)
	if wasSynced || !isNewest && len(file.content)+synced.size > 0 { // Pebble closes a log before it begins the next one
		in.found(name, fmt.Errorf("it lacks a record at byte %d that later ones follow", end))
		in.isCut = true
	}
	hasAllReceipts := synced.boot != 0 && synced.boot == thisBoot(in.fs) && end == synced.size // only the process has ended
	in.isUnsure = !hasAllReceipts && (hasChunks || end < stop || in.damage != nil && !file.isMended)
	return nil
}

// readFile returns a file, in which all that damage has made unreadable is zeros or missing.
func (in *inspection) readFile(name string, number uint32) (*recordFile, error) {
	content, err := readFile(in.fs, in.fs.PathJoin(in.dir, name))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		in.found(name, errMissing)
	case errors.Is(err, sticky.ErrDamaged):
		in.found(name, err)
	case err != nil:
		return nil, err
	}
	return &recordFile{content: content, number: number}, nil
}

// readFile returns all of a file that can be read, also with an error.
func readFile(files vfs.FS, path string) (content []byte, failure error) {
	file, err := files.Open(path)
	if err != nil {
		return nil, ReadError(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, ReadError(err)
	}
	content = make([]byte, info.Size())
	for at := 0; at < len(content); at += blockSize {
		if _, err := file.ReadAt(content[at:min(at+blockSize, len(content))], int64(at)); err != io.EOF {
			failure = cmp.Or(failure, ReadError(err))
		}
	}
	return content, failure
}

func last[T any](list []T) T { return list[len(list)-1] }
