package dirstore

import (
	"path"

	"github.com/stead-io/stead/api"
)

// manyFilesMin is how many files a directory has at least before Weigh names it.
const manyFilesMin = 100

// Weigh says where the size of a directory is: it returns the fields of an api.LargeKey about files.
func (x *Index) Weigh() api.LargeKey {
	type load struct {
		weight int64
		files  int
	}
	var largest Entry
	var total int64
	loads := make(map[string]load) // by directory, with all below it
	for _, e := range x.Entries {
		weight := e.Size + PageSize
		total += weight
		isLarger := e.Size > largest.Size || e.Size == largest.Size && e.Path < largest.Path
		if e.Size > 0 && isLarger {
			largest = e.Entry
		}
		for dir := path.Dir(e.Path); dir != "."; dir = path.Dir(dir) {
			loads[dir] = load{loads[dir].weight + weight, loads[dir].files + 1}
		}
	}

	fullest, isInOneFile := "", largest.Size > total/2
	for dir, has := range loads {
		hasMost := has.weight > total/2 // those that do are all above one another
		if hasMost && !isInOneFile && has.files >= manyFilesMin && len(dir) > len(fullest) {
			fullest = dir
		}
	}
	return api.LargeKey{
		Files:   len(x.Entries),
		Largest: api.EncodeKey([]byte(largest.Path)), LargestBytes: largest.Size,
		Fullest: api.EncodeKey([]byte(fullest)), FullestFiles: loads[fullest].files,
	}
}
