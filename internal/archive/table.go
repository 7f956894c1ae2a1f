package archive

import (
	"bytes"
	"context"
	"time"
)

// Sizes in bytes, each give or take an item.
const (
	blockSize   = 64 << 10 // before compression
	fileSizeMax = 32 << 20
)

// run is items in their order, in files. Its manifest lists those.
type run struct {
	Manifest string `json:"manifest"`
	Bytes    int64  `json:"bytes"`
	Files    int    `json:"files"`
	Level    int    `json:"level,omitempty"` // how often its items were merged
	// Time is the catalog's Clock when the last items arrived, when expiry wrote the run, or when it was retired.
	Time   time.Time `json:"time"`
	Oldest time.Time `json:"oldest,omitzero"` // of its records
	// IsBase says that expiry has written the run, and IsSettled that another expiry would leave it as it is.
	IsBase    bool `json:"base,omitempty"`
	IsSettled bool `json:"settled,omitempty"`
	IsDamaged bool `json:"damaged,omitempty"` // the catalog has a fault about its manifest or one of its files
}

// file is an object with blocks of items, and their index as its last block. A block has the id and value of each item. The index has the
// first and last id of each block, and its size before and after sealing.
type file struct {
	Name    string `json:"name"`
	Salt    []byte `json:"salt"`
	Size    int64  `json:"size"`
	IndexAt int64  `json:"index_at"`
	First   []byte `json:"first"`
	Last    []byte `json:"last"`
}

// tableWriter writes items, which it gets in their order, to files. Of several with the same id it keeps the first.
type tableWriter struct {
	archive *Archive
	term    uint64
	files   []file // that are stored

	file         file // that is being filled
	sealer       sealer
	object       []byte
	index, block []byte
	blockFirst   []byte
}

func (w *tableWriter) add(ctx context.Context, it item) error {
	if bytes.Equal(it.id, w.file.Last) {
		return nil
	}
	if len(w.object) >= fileSizeMax {
		if err := w.endFile(ctx); err != nil {
			return err
		}
	}
	if len(it.value) >= blockSize { // so that its neighbours can be read without it
		w.endBlock()
	}
	if w.object == nil {
		name := newDataName(w.term)
		w.sealer = newSealer(w.archive.key, w.archive.path(name), nil)
		w.file, w.object = file{Name: name, Salt: w.sealer.salt, First: bytes.Clone(it.id)}, w.sealer.header(w.archive.key)
	}
	if len(w.block) == 0 {
		w.blockFirst = append(w.blockFirst[:0], it.id...)
	}
	w.block, w.file.Last = appendBytes(appendBytes(w.block, it.id), it.value), append(w.file.Last[:0], it.id...)
	if len(w.block) >= blockSize {
		w.endBlock()
	}
	return nil
}

func (w *tableWriter) endBlock() {
	if len(w.block) == 0 {
		return
	}
	offset := len(w.object)
	w.object = w.sealer.appendBlock(w.object, w.block)
	w.index = appendNumbers(appendBytes(appendBytes(w.index, w.blockFirst), w.file.Last), uint64(len(w.block)), uint64(len(w.object)-offset))
	w.block = w.block[:0]
}

// endFile stores the file that is being filled, if there is one.
func (w *tableWriter) endFile(ctx context.Context) error {
	if w.endBlock(); w.object == nil {
		return nil
	}
	w.file.IndexAt = int64(len(w.object))
	name, object := w.file.Name, w.sealer.appendBlock(w.object, w.index)
	w.file.Size = int64(len(object))
	w.files, w.file, w.object, w.index = append(w.files, w.file), file{}, nil, nil
	return w.archive.store(ctx, name, object)
}

// finish stores the rest, and the manifest. It returns r with these files, or no run if there are none.
func (w *tableWriter) finish(ctx context.Context, r run) ([]run, error) {
	if err := w.endFile(ctx); err != nil || len(w.files) == 0 {
		return nil, err
	}
	r.Manifest, r.Files, r.Bytes = newDataName(w.term), len(w.files), 0
	for _, f := range w.files {
		r.Bytes += f.Size
	}
	return []run{r}, w.archive.putJSON(ctx, r.Manifest, w.files)
}

// writeRun stores items, which are sorted.
func (a *Archive) writeRun(ctx context.Context, term uint64, r run, items []item) ([]run, error) {
	w := &tableWriter{archive: a, term: term}
	for _, it := range items {
		if err := w.add(ctx, it); err != nil {
			return nil, err
		}
	}
	return w.finish(ctx, r)
}
