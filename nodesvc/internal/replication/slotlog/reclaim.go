package slotlog

// reclaimSizeMin is how many bytes of records are trimmed before the database is asked to free their space. Each time it writes a table,
// which it then merges with the records of all slots, and among many slots some log is trimmed every few seconds.
const reclaimSizeMin = 4 << 20

// removedBytes counts the trimmed records whose space the database was not asked to free yet.
type removedBytes uint64

// add counts what some writes remove, and reports whether it is time to free space. Only trims wait for more.
func (r *removedBytes) add(writes []*write) (isDue bool) {
	for _, w := range writes {
		*r += removedBytes(w.trimmed)
		removesUncounted := w.from < w.to && w.trimmed == 0
		isDue = isDue || removesUncounted
	}
	if !isDue && *r < reclaimSizeMin {
		return false
	}
	*r = 0
	return true
}
