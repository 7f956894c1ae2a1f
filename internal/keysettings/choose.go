package keysettings

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

// failedMax is how many failed starts a key remembers: one for each of its choices, except the last.
const failedMax = 2

// Release returns the release that the key has run last, or 0.
func (s Settings) Release() int {
	if len(s.Steps) == 0 {
		return 0
	}
	return s.Steps[len(s.Steps)-1].Release
}

// upgradeTo returns the first step in which a release or a newer one has got the key's data, and the steps before it. Both are zero if the
// key has run no older one before.
func (s Settings) upgradeTo(release int) (_ Step, earlier []Step) {
	if i := slices.IndexFunc(s.Steps, func(s Step) bool { return s.Release >= release }); i > 0 {
		return s.Steps[i], s.Steps[:i]
	}
	return Step{}, nil
}

// former returns the release that takes the place of another one after its rollback without data, or 0.
func (s Settings) former(program api.Program, release int) int {
	_, s.Steps = s.upgradeTo(release)
	return max(s.Release(), cmp.Or(program.Release(release).Former, program.Fallback(release).Number))
}

// wayBack returns a release, and then those to which rollbacks without data lead from it.
func (s Settings) wayBack(program api.Program, release int) []int {
	next := s.Left[release].To
	if next == 0 && s.Pin == 0 && program.Release(release).Status == api.ReleaseReverted {
		next = s.former(program, release)
	}
	if next == 0 || next >= release {
		return []int{release}
	}
	return append([]int{release}, s.wayBack(program, next)...)
}

// least returns the oldest release that the key may run. Rollbacks without data reach its steps only with its next start.
func (s Settings) least(program api.Program) int {
	return slices.Min(s.wayBack(program, cmp.Or(s.Pin, s.Release())))
}

// candidates are the Choices of a key for which no start has failed.
func (s Settings) candidates(program api.Program, hash uint64) []int {
	least := s.least(program)
	numbers := []int{least, s.Release()}
	if s.Pin == 0 {
		offered := program.Last(func(r api.Release) bool {
			return r.Status == api.ReleaseActive && int(hash%100) < r.Share && s.Left[r.Number].To == 0
		}).Number
		numbers = []int{max(least, offered), cmp.Or(least, program.Before(offered).Number), s.Release()}
	}
	return slices.DeleteFunc(slices.Compact(numbers), func(number int) bool {
		return !program.Release(number).CanRun() || s.isAheadOf(program.Release(number))
	})
}

// target returns the release that the key is meant to run, or 0 if it has none.
func (s Settings) target(program api.Program, hash uint64) int {
	return cmp.Or(s.candidates(program, hash)...)
}

// Choices returns the releases that a key may start: the one to try, and then those to fall back on. hash is that of the key.
func (s Settings) Choices(list api.ProgramList, hash uint64) (choices []api.Release) {
	program, _ := list.Program(s.Program)
	numbers := s.candidates(program, hash)
	for i, number := range numbers {
		release := program.Release(number)
		hasFailed := slices.ContainsFunc(s.Failed, func(f api.FailedStart) bool { return f.Release == number && f.Attempt == release.Attempt })
		if !hasFailed || s.AllFailed || i == len(numbers)-1 {
			choices = append(choices, release)
		}
	}
	return choices
}

// isAheadOf reports whether a release only seems to be as new as the key's data: that has come with another cluster's backup.
func (s Settings) isAheadOf(release api.Release) bool {
	return len(s.Steps) > 0 && release.Number >= s.Release() && release.Created.Before(s.Steps[len(s.Steps)-1].Created)
}

// Next returns the release that the key's next start tries, or 0 if that is no other one.
func (s Settings) Next(list api.ProgramList, hash uint64) int {
	if choices := s.Choices(list, hash); len(choices) > 0 && choices[0].Number != s.Release() {
		return choices[0].Number
	}
	return 0
}

// Needs returns the releases that the key runs, is pinned to, or would return to.
func (s Settings) Needs(list api.ProgramList) []int {
	program, _ := list.Program(s.Program)
	earlier := s
	_, earlier.Steps = s.upgradeTo(s.Release())
	numbers := append(s.wayBack(program, cmp.Or(s.Pin, s.Release())), s.Release(), earlier.Release())
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(numbers))), func(number int) bool { return number == 0 })
}

// AddFailure notes that one of the key's choices has not started.
func (s *Settings) AddFailure(failure api.FailedStart, isLast bool) {
	s.Failed = slices.DeleteFunc(slices.Clone(s.Failed), func(f api.FailedStart) bool { return s.AllFailed || f.Release == failure.Release })
	if s.AllFailed = isLast; !isLast || failure.Release != s.Release() {
		s.Failed = append(s.Failed[max(0, len(s.Failed)+1-failedMax):], failure)
	}
}
