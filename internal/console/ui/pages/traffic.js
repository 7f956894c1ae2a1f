// Traffic: requests, errors and latency by node, proxy, slot and key. What `stead top` shows.

import { get } from '../lib/api.js'
import { count, duration, percent, rate, seconds } from '../lib/format.js'
import { h } from '../lib/view.js'
import { choice } from '../parts/fields.js'
import { keyLink, nodeLink, proxyLink, slotLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { briefState, severity } from '../parts/state.js'
import { Order, table } from '../parts/table.js'
import { figures, trafficColumns } from '../parts/traffic.js'

/** @typedef {import('../lib/types.js').TrafficOf} TrafficOf */
/** @typedef {import('../lib/types.js').BusySlot} BusySlot */

const windows = [['10s', '10 seconds'], ['1m', 'minute'], ['10m', '10 minutes']]
const rowsShown = 50
const busiestShown = 12

/** @type {import('../app.js').Open} */
export function traffic(app) {
  /** @type {import('../lib/types.js').Traffic | null} */
  let found = null
  let span = windows[0][0]
  const orders = { nodes: new Order('State'), proxies: new Order('State') }
  return {
    title: 'Traffic',
    async refresh() { found = await get('traffic', { window: span, busiest: rowsShown }) },
    view: () => [
      h('h1', { tabindex: -1 }, 'Traffic'),
      h('div', { key: 'traffic filter', class: 'filter' },
        choice('In the last', span, windows, chosen => { span = chosen; app.refresh() }),
        found && found.rate > 0 && seconds(found.measured) < seconds(found.window) && h('span', { class: 'quiet' }, `Measured for ${duration(seconds(found.measured))} so far.`)),
      found && [
        h('section', null, figures(found)),
        h('div', { class: 'columns' },
          processes('Nodes', 'nodes', found.nodes),
          processes('Proxies', 'proxies', found.proxies),
          found.keys && busiest('Busiest keys', found.keys, 'Key', ({ key }) => keyLink(key)),
          busiest('Busiest slots', found.slots, 'Slot', ({ slot }) => slotLink(slot))),
      ],
    ],
  }

  /**
   * @param {string} title
   * @param {'nodes' | 'proxies'} path
   * @param {TrafficOf[]} list
   */
  function processes(title, path, list) {
    const link = path === 'nodes' ? nodeLink : proxyLink
    const state = (/** @type {TrafficOf} */ row) => briefState(row.id, app.live.overview?.[path], row)
    /** @type {import('../parts/table.js').Column<TrafficOf>[]} */
    const columns = [
      { name: 'Name', by: ({ id }) => id, cell: ({ id }) => link(id) },
      { name: 'State', by: row => severity[state(row)[0]], cell: row => mark(...state(row)) },
      ...trafficColumns((/** @type {TrafficOf} */ row) => row),
    ]
    const rows = orders[path].sort(list.toSorted((a, b) => b.rate - a.rate), columns).slice(0, rowsShown)
    const total = app.live.overview?.[path].total ?? 0
    return h('section', null, h('h2', null, title), list.length
      ? [table({ label: title, columns, rows, key: ({ id }) => id, order: orders[path], ordered: () => app.update() }),
        total > rows.length && h('p', { class: 'quiet' }, `The failing, the slow and the busiest of ${count(total)}.`)]
      : h('p', { class: 'quiet' }, 'No requests.'))
  }

  /**
   * @template {BusySlot} Row
   * @param {string} title
   * @param {Row[]} rows
   * @param {string} name
   * @param {(row: Row) => import('../lib/view.js').Content} cell
   */
  function busiest(title, rows, name, cell) {
    return h('section', null, h('h2', null, title), rows.length
      ? table({
        label: title, rows: rows.slice(0, busiestShown), key: row => 'key' in row ? String(row.key) : row.slot, columns: [
          { name, cell },
          { name: 'Node', cell: ({ node }) => node && nodeLink(node) },
          { name: 'Requests/s', number: true, cell: row => rate(row.rate) },
          { name: 'Share', number: true, cell: row => percent(row.rate, found?.rate ?? 0) },
        ],
      })
      : h('p', { class: 'quiet' }, 'No requests.'))
  }
}
