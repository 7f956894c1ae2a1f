package kept

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stead-io/stead/api"
	"github.com/stead-io/stead/cmd/stead/internal/cli/exit"
	"github.com/stead-io/stead/cmd/stead/internal/cli/output"
	"github.com/stead-io/stead/cmd/stead/internal/moment"
)

// togetherMax is the longest time between two deleted files that count as those of one deletion. The replicas learn of a slow rm in steps.
const togetherMax = 2 * time.Second

// checkAllUsable returns an error if the fault of the chosen copies has another file, of which no node has a whole copy.
func checkAllUsable(kept, chosen []api.KeptFile) error {
	isChosen := make(map[string]bool, len(chosen))
	for _, file := range chosen {
		isChosen[file.File] = true
	}
	from, to := chosen[0].Time.Add(-keptGapMax), chosen[len(chosen)-1].Time.Add(keptGapMax)
	missing := slices.DeleteFunc(slices.Clone(kept), func(file api.KeptFile) bool {
		isOfOtherFault := file.Time.Before(from) || file.Time.After(to)
		return file.Version != api.KeptUnusable || isChosen[file.File] || isOfOtherFault
	})
	if len(missing) == 0 {
		return nil
	}
	return exit.WithAdvice(
		fmt.Errorf("the same fault has %s without a whole copy (%s); nothing was changed", output.Plural(len(missing), "file"), someFileNames(missing)),
		"restore the key from the archive or a backup; or, if the key has those files or can do without them, add --partial",
	)
}

// checkOneDeletion returns an error if a chosen file would return beside files that were deleted together with another version of it.
// deleted has the oldest file first. The user has chosen the version of each file whose name is among wanted.
func checkOneDeletion(deleted, chosen []api.KeptFile, wanted []string) error {
	byPath := make(map[string]api.KeptFile, len(chosen))
	var times []time.Time
	for _, file := range chosen {
		if !isDeletedDirectory(file) {
			byPath[file.File] = file
			times = append(times, file.Time)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	versions := slices.DeleteFunc(slices.Clone(deleted), func(file api.KeptFile) bool { return byPath[file.File].Name == "" })
	for _, other := range versions {
		file := byPath[other.File]
		if other.Name == file.Name || slices.Contains(wanted, file.Name) || !isMissedAt(times, other.Time, file.Time) {
			continue
		}
		largest := aroundLargest(versions)
		return exit.WithAdvice(
			fmt.Errorf("the files are from different deletions: %s was deleted with others at %s, and again at %s; nothing was changed",
				keptFileName(file), output.Time(other.Time), output.Time(file.Time)),
			fmt.Sprintf("for the largest deletion (%s), add --since %s --until %s; or, if the files do not depend on each other, --partial",
				output.Plural(len(largest), "file"), largest[0].Time.Format(time.RFC3339Nano), moment.Exact(largest[len(largest)-1].Time)),
		)
	}
	return nil
}

func isDeletedDirectory(file api.KeptFile) bool {
	return strings.HasSuffix(file.File, api.EncodeKey([]byte("/")))
}

// isMissedAt reports whether one of some sorted times belongs to the deletion of an earlier version, and not to that of a later one.
func isMissedAt(times []time.Time, earlier, later time.Time) bool {
	first, _ := slices.BinarySearchFunc(times, earlier.Add(-togetherMax), time.Time.Compare)
	if first == len(times) {
		return false
	}
	after := times[first].Sub(earlier)
	return after <= togetherMax && after < later.Sub(times[first])
}

// aroundLargest returns the most files that were deleted at one moment, with as many before and after them as have paths of their own.
// files has the oldest first.
func aroundLargest(files []api.KeptFile) []api.KeptFile {
	moments := byMoment(files)
	first := 0
	for i, moment := range moments {
		if len(moment) > len(moments[first]) {
			first = i
		}
	}
	taken := make(takenPaths)
	taken.take(moments[first])
	last, middle := first, moments[first][0].Time
	for goesBack, goesOn := true, true; goesBack || goesOn; { // the nearer moment gets a path first
		goesBack = goesBack && first > 0 && taken.lacks(moments[first-1])
		goesOn = goesOn && last+1 < len(moments) && taken.lacks(moments[last+1])
		isEarlierNearer := goesBack && goesOn && middle.Sub(moments[first-1][0].Time) <= moments[last+1][0].Time.Sub(middle)
		if goesOn && !isEarlierNearer {
			last++
			taken.take(moments[last])
		} else if goesBack {
			first--
			taken.take(moments[first])
		}
	}
	return slices.Concat(moments[first : last+1]...)
}

// byMoment splits files wherever their time changes.
func byMoment(files []api.KeptFile) (moments [][]api.KeptFile) {
	for i, file := range files {
		if i == 0 || !file.Time.Equal(files[i-1].Time) {
			moments = append(moments, nil)
		}
		moments[len(moments)-1] = append(moments[len(moments)-1], file)
	}
	return moments
}

// takenPaths is a set of the paths of files.
type takenPaths map[string]bool

func (p takenPaths) take(files []api.KeptFile) {
	for _, file := range files {
		p[file.File] = true
	}
}

func (p takenPaths) lacks(files []api.KeptFile) bool {
	return !slices.ContainsFunc(files, func(file api.KeptFile) bool { return p[file.File] })
}

// someFileNames names the first few of some files.
func someFileNames(files []api.KeptFile) string {
	const namedMax = 5
	var names []string
	for _, file := range files[:min(len(files), namedMax)] {
		names = append(names, keptFileName(file))
	}
	if len(files) > namedMax {
		names = append(names, "and others")
	}
	return strings.Join(names, ", ")
}
