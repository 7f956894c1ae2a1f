package alarms

import (
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // every node knows every zone, also in a container without them

	cron "github.com/netresearch/go-cron"

	"github.com/stead-io/stead/api"
)

// An alarm that repeats has rounds. Only the primary reads clock and schedule: its records say when the next round is due.

// cronParser reads five fields as Vixie cron does. Two leap years can be eight years apart.
var cronParser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor | cron.Extended |
	cron.DowOrDom | cron.StepWildcard | cron.StrictDays).WithMaxSearchYears(10)

// CheckSchedule returns a problem if the cron expression or the time zone of a normalized alarm is invalid.
func CheckSchedule(alarm api.Alarm, now time.Time) *api.Problem {
	if alarm.Cron == "" {
		return nil
	}
	if _, err := zoneOf(alarm); err != nil {
		return api.NewProblem(api.CodeInvalid, "%q is no time zone such as Europe/Berlin", api.Truncate(alarm.TimeZone)).InField("time_zone")
	}
	if _, err := nextMatch(alarm, now); err != nil {
		return api.NewProblem(api.CodeInvalid, "%q is no cron expression such as \"30 2 * * MON\": %v", alarm.Cron, err).InField("cron")
	}
	return nil
}

func zoneOf(alarm api.Alarm) (*time.Location, error) {
	if strings.EqualFold(alarm.TimeZone, "Local") || alarm.TimeZone == "localtime" {
		return nil, errors.New("nodes differ in their local time")
	}
	return time.LoadLocation(alarm.TimeZone)
}

// nextMatch returns the first time after a moment that the alarm's cron expression matches.
func nextMatch(alarm api.Alarm, after time.Time) (time.Time, error) {
	zone, err := zoneOf(alarm)
	if err != nil {
		return time.Time{}, err
	}
	if strings.Contains(alarm.Cron, "=") || strings.HasPrefix(alarm.Cron, "@every") {
		return time.Time{}, errors.New("use the fields time_zone and every instead")
	}
	schedule, err := cronParser.Parse(alarm.Cron)
	if err != nil {
		return time.Time{}, err
	}
	for p := periodAt(after.In(zone)); ; p = periodAt(p.end) {
		next := p.nextMatch(schedule, hasFixedTime(alarm.Cron), after)
		if next.IsZero() {
			return next, errors.New("it matches no time within ten years")
		}
		if p.end.IsZero() || next.Before(p.end) {
			return next.UTC(), nil
		}
	}
}

// hasFixedTime reports whether an expression names times of the day. Others keep their rhythm when clocks are set back.
func hasFixedTime(expression string) bool {
	fields := strings.Fields(expression)
	if len(fields) < 2 {
		return expression != "@hourly"
	}
	return fields[0][0] != '*' && fields[1][0] != '*'
}

// period is a time in which the clocks of a zone are not set.
type period struct {
	start, end      time.Time // zero: without a limit
	offset, earlier int       // seconds east of UTC, in the period and before it
}

func periodAt(at time.Time) (p period) {
	p.start, p.end = at.ZoneBounds()
	if !p.end.IsZero() && !p.end.After(at) { // ZoneBounds ends a leap year one day early
		p.start, p.end = p.end, p.end.Add(24*time.Hour)
	}
	_, p.offset = at.Zone()
	_, p.earlier = p.start.Add(-time.Second).In(at.Location()).Zone()
	return p
}

// nextMatch returns the first match after a moment and from the period's start on, as if the period had no end. The schedule sees only
// fixed offsets, because it would merge the times of a gap.
func (p period) nextMatch(schedule cron.Schedule, isFixed bool, after time.Time) time.Time {
	from := func(first time.Time, offset int) time.Time {
		if after.Before(first) {
			return schedule.Next(first.Add(-time.Second).In(time.FixedZone("", offset)))
		}
		return schedule.Next(after.In(time.FixedZone("", offset)))
	}
	gap := time.Duration(p.offset-p.earlier) * time.Second
	if gap < 0 && isFixed { // clocks have shown the first times before
		return from(p.start.Add(-gap), p.offset)
	}
	next := from(p.start, p.offset)
	if skipped := from(p.start, p.earlier); skipped.Before(p.start.Add(gap)) && skipped.Before(next) {
		return skipped
	}
	return next
}

// firstRound returns when an alarm that repeats is due first. CheckSchedule has accepted it.
func firstRound(alarm api.Alarm, now time.Time) time.Time {
	switch {
	case alarm.At.IsZero():
		return roundAfter(alarm, now, now)
	case alarm.Cron != "" && alarm.At.After(now):
		return roundAfter(alarm, now, alarm.At.Add(-time.Millisecond))
	case alarm.Cron != "":
		return roundAfter(alarm, now, now)
	default:
		return alarm.At
	}
}

// roundAfter returns the first round after a moment. An interval counts from start.
func roundAfter(alarm api.Alarm, start, after time.Time) time.Time {
	if alarm.Cron != "" {
		next, err := nextMatch(alarm, after)
		if err != nil { // only the system's zones differ between nodes; the next node may know this one
			return api.RoundAlarmTime(after.Add(backoffMax))
		}
		return next
	}
	every, from := int64(alarm.Every*1000+0.5), api.RoundAlarmTime(start).UnixMilli() // a Duration ends after 292 years
	return time.UnixMilli(from + (max(0, after.UnixMilli()-from)/every+1)*every).UTC()
}

// nextRound returns when the alarm is due again after an attempt. Rounds that have passed meanwhile are left out.
func (e *entry) nextRound(now time.Time) time.Time {
	if now.Before(e.At) { // the clock was set back during the attempt
		now = e.At
	}
	return roundAfter(e.Alarm, e.Start, now)
}

// hasScheduleOf reports whether two alarms repeat in the same way.
func (e *entry) hasScheduleOf(other *entry) bool {
	return e.Repeats() && e.Every == other.Every && e.Cron == other.Cron && e.TimeZone == other.TimeZone
}

// continues makes a new alarm take over the round of an old one. A program that schedules its alarms at each start would otherwise
// postpone them forever.
func (e *entry) continues(old *entry) {
	e.At, e.Start, e.Order, e.Accepted = old.At, old.Start, old.Order, old.Accepted
	e.Status, e.Failures, e.Error = old.Status, old.Failures, old.Error
}
