package archive

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"
)

// cacheSizeMax is how many bytes of blocks a blockCache has at least, and half of what it has at most.
const cacheSizeMax = 64 << 20

// errNotCached says that the bucket would have to be asked.
var errNotCached = errors.New("not cached")

// table is the files of a run.
type table struct {
	archive *Archive
	files   []file
}

// tables reads the manifests of runs.
func (a *Archive) tables(ctx context.Context, runs []run) ([]table, error) {
	tables := make([]table, len(runs))
	var reading errgroup.Group
	reading.SetLimit(requestsMax)
	for i, r := range runs {
		tables[i].archive = a
		reading.Go(func() error { return a.getJSON(ctx, r.Manifest, &tables[i].files) })
	}
	return tables, reading.Wait()
}

// blockInfo is an entry of a file's index.
type blockInfo struct {
	first, last  []byte
	offset, size int64
	plainSize    int
}

// blockCache reads the indexes and blocks of files, and keeps those that were used last. Its zero value is empty.
type blockCache struct {
	mu           sync.Mutex
	newer, older map[blockName]cached
	size         int // of newer
}

type cached struct {
	value any // []blockInfo or []item
	size  int
}

type blockName struct {
	file   string
	offset int64
}

func (c *blockCache) get(name blockName) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	if found, isNew := c.newer[name]; isNew {
		return found.value
	}
	found, isOld := c.older[name]
	if isOld {
		c.add(name, found)
	}
	return found.value
}

func (c *blockCache) put(name blockName, value any, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(name, cached{value, size})
}

// add is called with c.mu held.
func (c *blockCache) add(name blockName, entry cached) {
	if c.newer == nil || c.size > cacheSizeMax {
		c.older = c.newer
		c.newer = make(map[blockName]cached)
		c.size = 0
	}
	c.newer[name] = entry
	c.size += entry.size
}

func (c *blockCache) index(ctx context.Context, a *Archive, f file, mayFetch bool) ([]blockInfo, error) {
	name := blockName{f.Name, f.IndexAt}
	if index, isCached := c.get(name).([]blockInfo); isCached {
		return index, nil
	} else if !mayFetch {
		return nil, errNotCached
	}
	plain, err := a.getBlocks(ctx, f, []blockInfo{{offset: f.IndexAt, size: f.Size - f.IndexAt}})
	if err != nil {
		return nil, err
	}
	var index []blockInfo
	in := decoder{rest: plain[0]}
	for offset := int64(headerSize); in.more(); offset += index[len(index)-1].size {
		index = append(index, blockInfo{first: in.bytes(), last: in.bytes(), plainSize: int(in.number()), offset: offset, size: int64(in.number())})
	}
	if in.isBad || len(index) == 0 {
		return nil, &ObjectError{a.path(f.Name), ErrDamaged}
	}
	c.put(name, index, len(plain[0]))
	return index, nil
}

// blocks returns the items of the first of some blocks. If it has to ask the bucket, it returns those of all.
func (c *blockCache) blocks(ctx context.Context, a *Archive, f file, infos []blockInfo, mayFetch bool) ([][]item, error) {
	if items, isCached := c.get(blockName{f.Name, infos[0].offset}).([]item); isCached {
		return [][]item{items}, nil
	} else if !mayFetch {
		return nil, errNotCached
	}
	plain, err := a.getBlocks(ctx, f, infos)
	blocks := make([][]item, len(plain))
	for i := range plain {
		for in := (decoder{rest: plain[i]}); in.more(); {
			it := item{id: in.bytes(), value: in.bytes()}
			if blocks[i] = append(blocks[i], it); in.isBad || !isID(it.id) {
				return nil, &ObjectError{a.path(f.Name), ErrDamaged}
			}
		}
		c.put(blockName{f.Name, infos[i].offset}, blocks[i], len(plain[i]))
	}
	return blocks, err
}

// getBlocks reads blocks that follow each other, with one request. If one after the first is damaged, it returns those before it.
func (a *Archive) getBlocks(ctx context.Context, f file, infos []blockInfo) (plain [][]byte, err error) {
	from, last := infos[0].offset, infos[len(infos)-1]
	sealed, err := a.bucket.GetRange(ctx, a.path(f.Name), from, last.offset+last.size-from)
	if err != nil {
		return nil, a.readError(f.Name, err)
	}
	for _, key := range a.key.all() { // only the header says which key a file has
		s := newSealer(key, a.path(f.Name), f.Salt)
		for _, info := range infos {
			var block []byte
			if block, err = s.openBlock(info.offset, sealed[info.offset-from:][:info.size]); err != nil {
				break
			}
			plain = append(plain, block)
		}
		if plain != nil {
			return plain, nil
		}
	}
	return nil, err
}
