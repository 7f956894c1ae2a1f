// The few nodes or proxies that one should know of: those that are down or cut off, then the silent, failing, slow and drained ones,
// then the busiest.

import { count } from '../lib/format.js'
import { h } from '../lib/view.js'
import { nodeLink, proxyLink } from './links.js'
import { mark } from './mark.js'
import { briefState } from './state.js'
import { table } from './table.js'
import { byID, trafficColumns } from './traffic.js'

export const notableMax = 8

const names = new Intl.Collator('en', { numeric: true })

/**
 * @param {string} title
 * @param {'nodes' | 'proxies'} path
 * @param {import('../lib/types.js').Count} counts
 * @param {import('../lib/types.js').TrafficOf[]} traffic
 * @param {string[]} idle  some that are up; they fill the table if few have requests
 * @param {boolean} heard  there is a leader, which hears from them
 */
export function notable(title, path, counts, traffic = [], idle, heard) {
  const { total, up, names: { down, suspect = [], draining = [] }, cut_off: cutOff = [] } = counts
  const isDown = new Set(down)
  const figures = byID(traffic.filter(({ id }) => !isDown.has(id)))
  const failingOrSlow = [...figures.values()].filter(row => row.failing || row.slow).map(({ id }) => id)
  const troubled = [...new Set([...cutOff, ...suspect, ...failingOrSlow, ...draining])].filter(id => !isDown.has(id))
  const busiest = [...figures.values()].toSorted((a, b) => b.rate - a.rate).map(({ id }) => id)
  const rest = new Set([...busiest, ...idle].filter(id => !troubled.includes(id) && !isDown.has(id)))
  const first = [...down, ...troubled].slice(0, notableMax)
  const rows = heard ? [...first, ...[...rest].slice(0, notableMax - first.length).toSorted(names.compare)] : [] // by name, so that they don't jump
  const summary = !heard ? 'not known without a leader' : total ? `${count(up)} of ${count(total)} up` : 'none yet'
  return h('section', null, h('h2', null, title, ' ', h('small', null, summary)),
    rows.length > 0 && table({
      label: title, rows, key: id => id, columns: [
        { name: 'Name', cell: id => (path === 'nodes' ? nodeLink : proxyLink)(id) },
        { name: 'State', cell: id => mark(...briefState(id, counts, figures.get(id))) },
        ...(figures.size ? trafficColumns((/** @type {string} */ id) => figures.get(id)) : []),
      ],
    }),
    total > rows.length && h('p', null, h('a', { href: `#/${path}` }, `All ${count(total)} ${path}`)))
}
