// Changes as a list: what, who, when, and what it moved.

import { count, counted, day, duration, readable, timeOfDay } from '../lib/format.js'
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

/** What a lossy change has cost. A forced change of settings deletes nothing. @param {Change} change */
export const loss = ({ kind }) => kind === 'settings' ? 'requests may not find earlier state' : 'state was lost'

/** When a change was made, without the day. @param {Change} change */
export const when = ({ time }) => h('time', { datetime: time, title: time }, timeOfDay(new Date(time)))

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
