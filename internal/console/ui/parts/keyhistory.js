// The changes that the archive has of a key. What `stead archive history` shows.

import { ask, get } from '../lib/api.js'
import { clock, size } from '../lib/format.js'
import { keyQuery } from '../lib/keys.js'
import { timeOf } from '../lib/moments.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { gapText } from './archive.js'
import { propose } from './dialog.js'
import { field } from './fields.js'
import { exactClock, requestList, restore, timeWithZone } from './keyrestore.js'
import { section } from './keysections.js'
import { problemNote } from './problem.js'
import { table } from './table.js'
import { userText } from './usertext.js'

/** @typedef {import('../lib/archivetypes.js').ArchivedChange} ArchivedChange */
/** @typedef {import('../lib/archivetypes.js').KeyHistory} KeyHistory */

const rowsMax = 20

/**
 * A part of a key's page. Each reading costs requests to the bucket, so the list does not follow the key's writes.
 * @param {import('../app.js').App} app
 * @param {string} key
 */
export function keyHistory(app, key) {
  /** @type {Reading<KeyHistory>} */
  const history = new Reading(() => app.update())
  let hasArchive = false
  let isClosed = false
  let after = ''
  let typed = ''
  /** @type {string | undefined} what the page showed of the key at the last reading */
  let shown
  return {
    /** @param {string} now  what the page shows of the key; the list is read again if that has changed */
    async refresh(now) {
      hasArchive = await get('archive').then(({ state }) => state !== 'off', () => hasArchive)
      if (!hasArchive || isClosed || now === shown) return
      shown = now
      read()
    },
    close() { isClosed = true; history.stop() },
    view: () => hasArchive && section('History',
      history.problem?.code === 'key_unknown' ? h('p', { class: 'quiet' }, 'Nothing can be restored: ', userText(history.problem.message), '.')
        : problemNote(app, history.problem),
      history.value && describe(history.value),
      h('p', { key: 'pages', class: 'buttons' },
        h('button', { onclick: () => read() }, after ? 'Newest changes' : 'Read again'),
        history.value?.next && h('button', { onclick: () => read(history.value?.next) }, 'Older changes'),
        history.busy && h('span', { role: 'status' }, 'Reading the archive …'))),
  }

  /** @param {string} [from] */
  function read(from = '') {
    after = from
    history.start(signal => ask('archive/history', { ...Object.fromEntries(keyQuery(key)), limit: rowsMax, after }, signal))
  }

  /** @param {import('../lib/archivetypes.js').Moment} moment */
  function offer(moment) { propose(app, restore(app, key, moment, () => read())) }

  /** @param {SubmitEvent} event */
  function offerTyped(event) {
    event.preventDefault()
    const text = typed.trim()
    const time = timeWithZone.test(text) ? null : timeOf(text, app.live.now()) // a Date would cut off microseconds
    if (time) offer({ at: time.toISOString() })
    else if (text) offer(/^\d{4}-\d\d-\d\d[T ]\d/.test(text) ? { at: text } : { before: text })
  }

  /** @param {KeyHistory} history */
  function describe({ changes, earliest, gaps = [], behind, notes = [] }) {
    const now = app.live.now()
    return h('div', { key: 'changes' },
      h('form', { class: 'filter', onsubmit: offerTyped },
        field('Time or request id', typed, text => { typed = text }, { type: 'text', required: true, placeholder: '2026-12-31 14:03, 2h' }),
        h('button', null, 'Restore …'),
        changes.some(({ kind }) => kind === 'restore') &&
          h('button', { type: 'button', onclick: () => offer({ undo: true }) }, 'Undo the last restore …')),
      [behind, ...notes].map(note => note && h('p', { class: 'note warn' }, 'Note: ', userText(note), '.')),
      gaps.map(gap => h('p', { class: 'note warn' }, 'The key cannot return to a moment ', gapText(gap, now), '.')),
      changes.length ? changeTable(changes, now) : h('p', { class: 'quiet' }, 'The archive has the key, and no change of it.'),
      earliest && h('p', { class: 'quiet' }, `The key can return to moments since ${clock(new Date(earliest), now)}.`))
  }

  /**
   * @param {ArchivedChange[]} rows
   * @param {Date} now
   */
  function changeTable(rows, now) {
    const buttons = (/** @type {ArchivedChange} */ { id, requests }) => [
      requests.length === 1 &&
        [h('button', { 'aria-label': `Before request ${requests[0]}`, onclick: () => offer({ before: requests[0] }) }, 'Before …'), ' '],
      h('button', { 'aria-label': `After change ${id}`, onclick: () => offer({ change: id }) }, 'After …'),
    ]
    return table({
      label: 'History', rows, key: ({ id }) => id, columns: [
        { name: 'Time', cell: ({ time }) => h('time', { datetime: time, title: time }, exactClock(time, now)) },
        { name: 'Kind', cell: ({ kind }) => h('div', { class: 'word' }, kind) },
        { name: 'Requests', minor: true, cell: ({ requests }) => requestList(requests) },
        { name: 'Size', number: true, minor: true, cell: ({ bytes }) => size(bytes) },
        { name: 'Restore to', cell: buttons },
      ],
    })
  }
}
