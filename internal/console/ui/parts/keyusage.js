// What a key has used on each day of a month. Only sidecars with --per-key count that; in other clusters this part shows nothing.

import { ask } from '../lib/api.js'
import { count, duration, size } from '../lib/format.js'
import { keyQuery } from '../lib/keys.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { missingNote, section } from './keysections.js'
import { table } from './table.js'
import { figure } from './traffic.js'

/** @typedef {import('../lib/keytypes.js').KeyUsage} KeyUsage */

/** Nodes keep usage for this many months before the present one. */
const monthsKept = 13
/** Nodes store usage this often, in ms. */
const usageInterval = 30_000

/** Unlike duration, it keeps fractions of a second, and does not round hours down to days. @param {number} seconds */
const timeUsed = seconds => seconds < 10 ? `${count(Number(seconds.toFixed(2)))} s` : seconds < 86400 ? duration(seconds) : `${count(Math.round(seconds / 3600))} h`

/** @type {{ field: Exclude<keyof KeyUsage, 'life'>, name: string, write: (value: number) => string, minor?: boolean }[]} */
const measures = [
  { field: 'requests', name: 'Requests', write: count },
  { field: 'bytes_in', name: 'Bytes in', write: size, minor: true },
  { field: 'bytes_out', name: 'Bytes out', write: size, minor: true },
  { field: 'awake_seconds', name: 'Awake', write: timeUsed },
  { field: 'cpu_seconds', name: 'CPU time', write: timeUsed },
  { field: 'stored_bytes', name: 'Stored', write: size },
]

/**
 * @param {import('../app.js').App} app
 * @param {string} key
 */
export function keyUsage(app, key) {
  /** @type {Reading<{ from: string, keys: KeyUsage[] }>} */
  const usage = new Reading(() => app.update())
  let monthsAgo = 0
  let asked = { at: 0, state: '' }
  const isCounted = () => Boolean(usage.value ?? (usage.problem && usage.problem.code !== 'unsupported')) // as members say without --per-key
  return {
    isCounted,
    /** @param {string} state  differs after a change that may have removed the usage */
    refresh(state) {
      if (usage.busy) return
      const hasFailed = isCounted() && !usage.value
      if (hasFailed || state !== asked.state || monthsAgo === 0 && Date.now() - asked.at >= usageInterval) read(state)
    },
    close: () => usage.stop(),
    /** @param {string | undefined} life  of the key; undefined: no key has the name now */
    view: life => isCounted() && section('Usage',
      h('p', { class: 'buttons' },
        h('span', { class: 'month', 'aria-live': 'polite' }, month().toLocaleDateString('en-GB', { month: 'long', year: 'numeric', timeZone: 'UTC' })),
        h('button', { disabled: monthsAgo === monthsKept, onclick: () => turn(1) }, 'Earlier'),
        h('button', { disabled: monthsAgo === 0, onclick: () => turn(-1) }, 'Later')),
      missingNote(app, usage.problem, 'usage'),
      usage.value && h('div', { key: 'days', 'aria-busy': String(!month().toISOString().startsWith(usage.value.from)) }, describe(usage.value, life, app.live.now()))),
  }

  function month() {
    const now = app.live.now()
    return new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - monthsAgo))
  }

  function turn(/** @type {number} */ months) {
    monthsAgo += months
    read(asked.state)
  }

  /** @param {string} state */
  function read(state) {
    asked = { at: Date.now(), state }
    usage.start(signal => ask('keys/usage', { ...Object.fromEntries(keyQuery(key)), month: month().toISOString().slice(0, 7) }, signal))
  }
}

/**
 * @param {{ from: string, keys: KeyUsage[] }} page
 * @param {string | undefined} life  undefined: the last one that has used something
 * @param {Date} now
 */
function describe({ from, keys }, life, now) {
  const used = keys.findLast(one => life === undefined || (one.life ?? '0') === life)
  if (!used) return h('p', { class: 'quiet' }, 'No usage is recorded for this month.')
  const dates = used.requests.map((_, i) => new Date(Date.parse(from) + i * 86_400_000))
  const names = dates.map(date => date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', timeZone: 'UTC' }))
  const days = [...dates.keys()].filter(i => i === 0 || dates[i] <= now)
  return [
    h('dl', { class: 'figures usage' }, measures.map(({ field, name, write }) => {
      const [values, last] = [used[field], days.length - 1]
      const [total, remark] = field === 'stored_bytes' ? [values[last], `on ${names[last]}`] : [values.reduce((sum, value) => sum + value), 'in total']
      return figure(name, write(total), values, remark, () => bars(values, names, write))
    })),
    h('details', null, h('summary', null, 'Each day in numbers (UTC)'), table({
      label: 'Usage by day', rows: days.toReversed(), key: i => i, columns: [
        { name: 'Day', cell: i => h('time', null, names[i]) },
        ...measures.map(({ field, name, write, minor }) => ({ name, minor, number: true, cell: (/** @type {number} */ i) => write(used[field][i]) })),
      ],
    })),
  ]
}

/**
 * @param {number[]} values
 * @param {string[]} names  of their days
 * @param {(value: number) => string} write
 */
function bars(values, names, write) {
  const top = Math.max(...values)
  return h('dd', { 'aria-hidden': 'true' },
    h('div', { class: 'bars' }, values.map((value, i) =>
      h('span', { title: `${names[i]}: ${write(value)}`, style: { '--height': value ? `max(2px, ${100 * value / top}%)` : '0px' } }))),
    h('div', { class: 'axis' }, h('span', null, names[0]), top > 0 && h('span', null, `peak ${write(top)}`), h('span', { class: 'minor' }, names.at(-1))))
}
