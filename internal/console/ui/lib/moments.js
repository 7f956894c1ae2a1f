// Times as people type them. Fields have local time, and addresses have UTC, so that a link means the same everywhere.

import { Problem } from './api.js'
import { isoDate, timeOfDay } from './format.js'

/** The seconds of each unit of an age, by its names. @type {[RegExp, number][]} */
const units = [[/^ms$/, 0.001], [/^(s|secs?|seconds?)$/, 1], [/^(m|mins?|minutes?)$/, 60], [/^(h|hrs?|hours?)$/, 3600], [/^(d|days?)$/, 86400], [/^(w|weeks?)$/, 604800]]
const term = /(\d{1,9}(?:\.\d+)?) ?([a-z]+)(?:,? and |,? )?/g
const months = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
/** What the function clock writes: perhaps "yesterday" or day, month and year, and then the time of day. */
const onClock = /^(?:(yesterday),? |(\d\d?) ([a-z]{3})[a-z]* (\d{4}),? )?(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?)$/i
const dateAndTime = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d:\d\d)?)?$/

/**
 * Reads a date with an optional time and zone; null if the text is none.
 * @param {string} text
 */
function dateOf(text) {
  const [, date, time = '00:00', zone = ''] = text.match(dateAndTime) ?? []
  const parsed = new Date(`${date}T${time}${zone.replace('UTC', 'Z')}`)
  const exists = date && parsed.getTime() >= 0 && new Date(date).toISOString().startsWith(date) // Date takes 30 February for 2 March
  return exists ? parsed : null
}

/**
 * Reads a date as dateOf does, or a time as the pages show it; null if the text is neither.
 * @param {string} text
 * @param {Date} now
 */
function shownDateOf(text, now) {
  const [isOnClock, yesterday, day, month, year, hour, rest] = text.match(onClock) ?? []
  if (!isOnClock) return dateOf(text)
  const twoDigits = (/** @type {string | number} */ number) => String(number).padStart(2, '0')
  const date = year ? `${year}-${twoDigits(months.indexOf(month.toLowerCase()) + 1)}-${twoDigits(day)}`
    : isoDate(new Date(now.getFullYear(), now.getMonth(), now.getDate() - (yesterday ? 1 : 0)))
  return dateOf(`${date} ${twoDigits(hour)}${rest}`)
}

/**
 * Reads an age such as 7d, "1 h 30 min ago" or "now", in seconds; NaN if the text is none.
 * @param {string} text
 */
function ageOf(text) {
  const terms = text.toLowerCase().replace(/ ago$/, '')
  if (terms === 'now') return 0
  if (!terms || terms.replace(term, '')) return NaN
  const secondsOf = (/** @type {string} */ unit) => units.find(([names]) => names.test(unit))?.[1] ?? NaN
  return [...terms.matchAll(term)].reduce((sum, [, number, unit]) => sum + Number(number) * secondsOf(unit), 0)
}

/**
 * Reads a date or an age; null if the text is neither.
 * @param {string} text
 * @param {Date} now
 */
export function timeOf(text, now) {
  const age = ageOf(text)
  return Number.isNaN(age) ? shownDateOf(text, now) : new Date(Math.max(0, now.getTime() - 1000 * age))
}

/**
 * A date or an age as the API takes it. An empty text stays empty.
 * @param {string} text
 * @param {Date} now
 */
export function apiTime(text, now) {
  const time = timeOf(text, now)
  if (text && !time) throw new Problem('invalid', `"${text}" is not a time such as 2027-01-02 15:04, or an age such as 2h or 7d.`)
  return time?.toISOString() ?? ''
}

/**
 * What an address has for a typed time, version or change. An age becomes a time, so that the address keeps its meaning.
 * @param {string} text
 * @param {Date} now
 */
export const pointOf = (text, now) => timeOf(text.trim(), now)?.toISOString() ?? text.trim()

/**
 * What an address has for the start of a period. An age stays an age.
 * @param {string} text
 * @param {Date} now
 */
export const boundOf = (text, now) => shownDateOf(text.trim(), now)?.toISOString() ?? text.trim()

/**
 * Like boundOf, for the end. That includes its whole second, because the pages cut times off there.
 * @param {string} text
 * @param {Date} now
 */
export function endOf(text, now) {
  const time = shownDateOf(text.trim(), now)
  return time && !/\.\d/.test(text) ? new Date(time.getTime() + 999).toISOString() : boundOf(text, now)
}

/** What a field shows for a point or a bound. @param {string} text */
export function typed(text) {
  const time = dateOf(text)
  if (!time) return text
  const fraction = time.getMilliseconds() ? `.${String(time.getMilliseconds()).padStart(3, '0')}` : ''
  return `${isoDate(time)} ${timeOfDay(time)}${fraction}`
}

/** A point in words, such as "after change 12". @param {string} point */
export function pointName(point) {
  if (/^c\d+$/.test(point)) return `after change ${point.slice(1)}`
  return /^\d+(-\d+)?$/.test(point) ? `at version ${point}` : `at ${typed(point)}`
}
