// Changes as a list: what, who, when, and what it moved.

import { clock, count, counted, day, duration, isoDate, readable, timeOfDay } from '../lib/format.js'
import { readChanges } from '../lib/past.js'
import { h } from '../lib/view.js'
import { changeLink } from './links.js'
import { changeState } from './state.js'

/** @typedef {import('../lib/types.js').Change} Change */

/** @param {Change} change */
export function moved({ progress, status }) {
  if (!progress.total) return ''
  return status === 'done' ? counted(progress.done, 'slot') : `${count(progress.done)} of ${counted(progress.total, 'slot')}`
}

/** @param {Change} change */
export const took = ({ time, finished }) => finished ? duration((Date.parse(finished) - Date.parse(time)) / 1000) : ''

/** @param {Change} change */
export const remark = ({ detail = '' }) => readable(detail.replace(', zone ""', ''))

/** A setting with its two values. @param {import('../lib/types.js').SettingChange} setting */
export const settingChange = ({ name, before, after }) => `${name}: ${before} → ${after}`

/** What a lossy change has cost. A forced change of settings deletes nothing. @param {{ kind?: string }} change */
export const loss = ({ kind }) => kind === 'settings' ? 'requests may not find earlier state' : 'state was lost'

/** When a change was made, without the day. @param {Change} change */
export const when = ({ time }) => h('time', { datetime: time, title: time }, timeOfDay(new Date(time)))

/**
 * Names the times of which the history knows nothing.
 * @param {import('../lib/historytypes.js').Reach['gaps']} gaps
 * @param {Date} now
 */
export const gapNotes = (gaps, now) => gaps?.map(({ from, to }) => h('p', { class: 'note warn' },
  `The history has a gap from ${clock(new Date(from), now)} to ${endOfGap(new Date(from), new Date(to), now)}: the cluster was restored from an earlier state.`))

/**
 * Reads the newest changes of the ring, for changeList.
 * @param {number} limit
 * @param {string} [node]
 * @returns {Promise<Change[]>}
 */
export const lastChanges = (limit, node) => readChanges({ node, no_data: true }, limit).then(({ changes }) => changes)

/**
 * @param {Change[]} changes
 * @param {Date} now
 */
export function changeList(changes, now) {
  const days = Map.groupBy(changes, ({ time }) => day(new Date(time), now))
  return [...days].map(([name, ofDay]) => h('section', { key: name, class: 'day' }, h('h3', null, name),
    h('ol', { class: 'changes' }, ofDay.map(change => h('li', { key: change.id },
      when(change),
      h('span', null, changeLink(change.id, change.cause),
        h('small', null, [moved(change) && `moved ${moved(change)}`, `by ${change.actor}`].filter(Boolean).join(', '))),
      changeState(change))))))
}

/** A time of today has no date, which after another day would read as that day. @param {Date} from @param {Date} to @param {Date} now */
function endOfGap(from, to, now) {
  const needsDay = isoDate(to) === isoDate(now) && isoDate(from) !== isoDate(now)
  return (needsDay ? 'today, ' : '') + clock(to, now)
}
