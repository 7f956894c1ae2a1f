package releases

import (
	"cmp"
	"slices"

	"github.com/stead-io/stead/api"
)

// failedMax is how many failed starts a key remembers: one for each of its choices, except the last.
const failedMax = 2

// release returns the release that the key has run last, or 0.
func (s settings) release() int {
	if len(s.Steps) == 0 {
		return 0
	}
	return s.Steps[len(s.Steps)-1].Release
}

// upgradeTo returns the first step in which a release or a newer one has got the key's data, and the release before it. Both are zero if the
// key has run no older one before.
func (s settings) upgradeTo(release int) (_ step, former int) {
	if i := slices.IndexFunc(s.Steps, func(s step) bool { return s.Release >= release }); i > 0 {
		return s.Steps[i], s.Steps[i-1].Release
	}
	return step{}, 0
}

// least returns the key's release after rollbacks without data, which reach its settings only with its next start.
func (s settings) least(program api.Program) int {
	least := s.release()
	for s.Pin == 0 && program.Release(least).Status == api.ReleaseReverted {
		_, least = s.upgradeTo(least)
	}
	return least
}

// choices returns the releases that a key may start: the one to try, and then those to fall back on. hash is that of the key.
func (s settings) choices(list api.ProgramList, hash uint64) (choices []api.Release) {
	program, _ := list.Program(s.Program)
	numbers := []int{s.Pin, s.release()}
	if s.Pin == 0 {
		least := s.least(program)
		offered := program.Last(func(r api.Release) bool { return r.Status == api.ReleaseActive && int(hash%100) < r.Share }).Number
		numbers = []int{max(least, offered), cmp.Or(least, program.Before(offered).Number), s.release()}
	}
	numbers = slices.DeleteFunc(slices.Compact(numbers), func(number int) bool {
		return !program.Release(number).CanRun() || s.isAheadOf(program.Release(number))
	})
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
func (s settings) isAheadOf(release api.Release) bool {
	return len(s.Steps) > 0 && release.Number >= s.release() && release.Created.Before(s.Steps[len(s.Steps)-1].Created)
}

// next returns the release that the key's next start tries, or 0 if that is no other one.
func (s settings) next(list api.ProgramList, hash uint64) int {
	if choices := s.choices(list, hash); len(choices) > 0 && choices[0].Number != s.release() {
		return choices[0].Number
	}
	return 0
}

// after returns the settings after a step.
func (s settings) after(next step) settings {
	s.Steps = append(slices.Clone(s.Steps[max(0, len(s.Steps)+1-stepsMax):]), next)
	s.AllFailed = false
	s.Failed = slices.DeleteFunc(slices.Clone(s.Failed), func(f api.FailedStart) bool { return f.Release <= next.Release })
	return s
}

// addFailure notes that one of the key's choices has not started.
func (s *settings) addFailure(failure api.FailedStart, isLast bool) {
	s.Failed = slices.DeleteFunc(s.Failed, func(f api.FailedStart) bool { return s.AllFailed || f.Release == failure.Release })
	if s.AllFailed = isLast; !isLast || failure.Release != s.release() {
		s.Failed = append(s.Failed[max(0, len(s.Failed)+1-failedMax):], failure)
	}
}
