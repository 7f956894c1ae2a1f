package kept

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
	"github.com/stead-io/stead/internal/nodecall"
)

// A directory is remade if it was deleted, and another one with files has its path by now. The program may have begun a new database
// there, and would ignore or spoil the files that return beside it. So the deleted directory replaces the present one as a whole.

func isRemade(file api.KeptFile) bool {
	return isDeletedDirectory(file) && file.Version == nodecall.KeptReplaced
}

// settleRemade returns the chosen files with just those remade directories that had one of them, or that the user has named. later are
// the files that were deleted after --until: a slow rm takes a directory some time after its files.
func settleRemade(chosen, later []api.KeptFile, wanted []string) ([]api.KeptFile, error) {
	firstBelow := make(map[string]time.Time) // by directory
	isChosen := make(map[string]bool)
	for _, file := range chosen {
		isChosen[file.File] = true
		for directory := range directoriesAbove(file) {
			if first, isKnown := firstBelow[directory]; !isKnown || file.Time.Before(first) {
				firstBelow[directory] = file.Time
			}
		}
	}
	files := slices.Clone(chosen)
	for _, file := range later {
		if isRemade(file) && !isChosen[file.File] {
			files = append(files, file)
			isChosen[file.File] = true
		}
	}
	files = slices.DeleteFunc(files, func(file api.KeptFile) bool {
		first, hasFiles := firstBelow[file.File]
		hadFiles := hasFiles && !first.After(file.Time)
		return isRemade(file) && !hadFiles && !slices.Contains(wanted, file.Name)
	})
	if len(files) == 0 {
		return nil, errNoDeleted
	}
	slices.SortFunc(files, func(a, b api.KeptFile) int { return cmp.Compare(a.File, b.File) })
	return files, nil
}

// checkRemade returns an error if some chosen files are from a remade directory, and others from the one that has taken its path.
func checkRemade(chosen []api.KeptFile) error {
	remade := make(map[string]api.KeptFile)
	for _, file := range chosen {
		if isRemade(file) {
			remade[file.File] = file
		}
	}
	byTime := slices.SortedFunc(slices.Values(chosen), func(a, b api.KeptFile) int { return a.Time.Compare(b.Time) })
	for _, file := range byTime {
		for above := range directoriesAbove(file) {
			directory, isFound := remade[above]
			if !isFound || !file.Time.After(directory.Time) {
				continue
			}
			return exit.WithAdvice(
				fmt.Errorf("the files are from different deletions: %s was deleted at %s and made again, and then %s was deleted; nothing was changed",
					keptFileName(directory), output.Time(directory.Time), keptFileName(file)),
				fmt.Sprintf("for the earlier directory, add --since %s --until %s; for the files of the present one, --since %s",
					byTime[0].Time.Format(time.RFC3339Nano), moment.Exact(file.Time.Add(-1)), file.Time.Format(time.RFC3339Nano)),
			)
		}
	}
	return nil
}

// directoriesAbove yields the directories that have a deleted file, as a list names them.
func directoriesAbove(file api.KeptFile) iter.Seq[string] {
	slash := api.EncodeKey([]byte("/"))
	return func(yield func(string) bool) {
		name := strings.TrimSuffix(file.File, slash)
		for end := strings.LastIndex(name, slash); end >= 0; end = strings.LastIndex(name[:end], slash) {
			if !yield(name[:end] + slash) {
				return
			}
		}
	}
}
