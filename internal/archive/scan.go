package archive

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"sort"

	"golang.org/x/sync/errgroup"

	"github.com/stead-io/stead/api"
)

// How many bytes one request reads from a file, before compression.
const (
	fetchSizeMax = 4 << 20
	aheadSize    = 512 << 10 // if the keys that follow will be read too
)

// SlotsAtOnce is how many slots the caller of a Reader can read at a time before they displace each other in its cache.
const SlotsAtOnce = 32

// scanner reads the items of runs.
type scanner struct {
	tables []table
	cache  *blockCache
	ahead  int   // how many bytes a request may read beyond what was asked for; see aheadInEach
	err    error // why a table is lacking; every scan ends with it
}

// span is the ids from from up to, not including, to. A nil to follows all.
type span struct{ from, to []byte }

func spanOf(prefix []byte) span { return span{prefix, afterPrefix(prefix)} }

func (s span) endsBefore(id []byte) bool { return s.to != nil && bytes.Compare(s.to, id) <= 0 }

// scan yields the items of a span in their order, each id once.
func (s scanner) scan(ctx context.Context, of span) iter.Seq2[item, error] {
	return s.scanBy(ctx, of, fetchSizeMax)
}

func (s scanner) scanBy(ctx context.Context, of span, fetchMax int) iter.Seq2[item, error] {
	return func(yield func(item, error) bool) {
		cursors, err := s.open(ctx, of, fetchMax)
		for last := []byte(nil); err == nil; {
			if cursors = slices.DeleteFunc(cursors, (*cursor).isDone); len(cursors) == 0 {
				return
			}
			c := slices.MinFunc(cursors, func(a, b *cursor) int { return compareItems(a.items[0], b.items[0]) })
			if it := c.items[0]; !bytes.Equal(it.id, last) && !yield(it, nil) {
				return
			}
			last, c.items = c.items[0].id, c.items[1:]
			err = c.fill(ctx, true)
		}
		yield(item{}, err)
	}
}

// open returns a cursor for each table. It asks the bucket for all of them at once.
func (s scanner) open(ctx context.Context, of span, fetchMax int) (cursors []*cursor, err error) {
	if s.err != nil {
		return nil, s.err
	}
	var fetching errgroup.Group
	fetching.SetLimit(requestsMax)
	for _, t := range s.tables {
		t.files = t.files[sort.Search(len(t.files), func(i int) bool { return bytes.Compare(t.files[i].Last, of.from) >= 0 }):]
		c := &cursor{table: t, cache: s.cache, span: of, ahead: s.aheadInEach(), fetchMax: fetchMax}
		if cursors = append(cursors, c); errors.Is(c.fill(ctx, false), errNotCached) {
			fetching.Go(func() error { return c.fill(ctx, true) })
		}
	}
	return cursors, fetching.Wait()
}

// aheadInEach returns how far a cursor reads ahead. Each slot has a place in each table, and what the cache cannot keep of these would be
// read again for every key.
func (s scanner) aheadInEach() int { return min(s.ahead, cacheSizeMax/(SlotsAtOnce*len(s.tables))) }

// keys yields the keys of which a slot has items.
func (s scanner) keys(ctx context.Context, slot api.Slot) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for rest, more := spanOf(slotPrefix(slot)), true; more; {
			more = false
			for it, err := range s.scanBy(ctx, rest, 0) {
				if err != nil {
					yield(nil, err)
					return
				}
				key := bytes.Clone(placeOf(it.id).key)
				rest.from, more = afterPrefix(keyPrefix(slot, key)), yield(key, nil)
				break
			}
		}
	}
}

// cursor reads a span of one table.
type cursor struct {
	table           // its files begin with the one that is being read
	cache           *blockCache
	span            span
	ahead, fetchMax int

	index  []blockInfo // of the blocks of that file that are not read yet; nil: it is not opened
	blocks [][]item    // that are read, and follow items
	items  []item      // the first one is the current one
}

func (c *cursor) isDone() bool { return len(c.items) == 0 || c.span.endsBefore(c.items[0].id) }

// fill reads until there is an item, or the span has ended.
func (c *cursor) fill(ctx context.Context, mayFetch bool) (err error) {
	for len(c.items) == 0 && err == nil {
		switch {
		case len(c.blocks) > 0:
			skipped, _ := slices.BinarySearchFunc(c.blocks[0], item{id: c.span.from}, compareItems)
			c.items, c.blocks = c.blocks[0][skipped:], c.blocks[1:]
		case len(c.files) == 0 || c.span.endsBefore(c.files[0].First) || len(c.index) > 0 && c.span.endsBefore(c.index[0].first):
			return nil
		case c.index == nil:
			index, indexErr := c.cache.index(ctx, c.archive, c.files[0], mayFetch)
			c.index, err = index[sort.Search(len(index), func(i int) bool { return bytes.Compare(index[i].last, c.span.from) >= 0 }):], indexErr
		case len(c.index) == 0:
			c.files, c.index = c.files[1:], nil
		default:
			c.blocks, err = c.cache.blocks(ctx, c.archive, c.files[0], c.index[:c.nextBlocks()], mayFetch)
			c.index = c.index[len(c.blocks):]
		}
	}
	return err
}

// nextBlocks returns how many blocks the next request reads.
func (c *cursor) nextBlocks() int {
	count, size := 1, c.index[0].plainSize
	for _, next := range c.index[1:] {
		isAsked := size < c.fetchMax && !c.span.endsBefore(next.first)
		size += next.plainSize
		if !isAsked && size > c.ahead {
			break
		}
		count++
	}
	return count
}
