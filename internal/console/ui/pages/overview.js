// Overview: is all well, and if not, what to do; then what happens now, and what happened last.

import { get } from '../lib/api.js'
import { count, counted, duration, percent } from '../lib/format.js'
import { h } from '../lib/view.js'
import { archivePanel } from '../parts/archive.js'
import { changeList, lastChanges } from '../parts/changes.js'
import { findingList } from '../parts/findings.js'
import { memberLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { notable, notableMax } from '../parts/notable.js'
import { memberRole, memberState } from '../parts/state.js'
import { restrictions, suspendedKeys } from '../parts/suspended.js'
import { table } from '../parts/table.js'
import { figures } from '../parts/traffic.js'
import { verdict } from '../parts/verdict.js'

/** @typedef {import('../lib/types.js').Overview} Overview */

const changesShown = 6
const id = (/** @type {{ id: string }} */ process) => process.id

/** @type {import('../app.js').Open} */
export function overview(app) {
  /** @type {import('../lib/types.js').Change[]} */
  let changes = []
  /** @type {string[]} some that are up */
  let nodes = []
  /** @type {string[]} those that are up */
  let proxies = []
  /** @type {import('../parts/suspended.js').Restriction[]} */
  let keys = []
  let title = 'Overview'
  const archive = archivePanel(app)
  return {
    get title() { return title },
    async refresh() {
      archive.refresh()
      const [last, someNodes, allProxies, restricted] = await Promise.all([
        lastChanges(changesShown), get('nodes', { limit: notableMax, status: 'up' }), get('proxies'), restrictions()])
      keys = restricted
      changes = last
      nodes = someNodes.nodes.map(id)
      proxies = allProxies.proxies.filter((/** @type {import('../lib/types.js').Proxy} */ { status }) => status === 'up').map(id)
    },
    view() {
      const now = app.live.overview
      if (!now) return h('h1', { tabindex: -1 }, app.live.problem ? 'No connection' : 'Reading the state of the cluster …')
      const { mood, text } = verdict(app.live)
      title = mood === 'good' ? 'All is well' : text
      return [
        h('h1', { tabindex: -1, class: 'verdict' }, mark(mood, text)),
        findingList(now.findings ?? [], now),
        suspendedKeys(app, keys),
        now.traffic && h('section', null, h('h2', null, 'Traffic'), figures(now.traffic, app.live.traffic)),
        Boolean(now.moves?.total) && progress(/** @type {import('../lib/types.js').MovesSum} */ (now.moves)),
        h('div', { class: 'columns' },
          notable('Nodes', 'nodes', now.nodes, now.traffic?.nodes, nodes, Boolean(now.cluster.leader)),
          notable('Proxies', 'proxies', now.proxies, now.traffic?.proxies, proxies, Boolean(now.cluster.leader)),
          h('section', null, h('h2', null, 'Last changes'), changeList(changes, app.live.now()), h('p', null, h('a', { href: '#/history' }, 'All changes'))),
          members(now),
          archive.view()),
      ]
    },
  }
}

/** @param {NonNullable<Overview['moves']>} moves */
function progress({ done, total, left_seconds: left }) {
  return h('section', null, h('h2', null, 'Slots are moving'),
    h('progress', { value: done, max: total, 'aria-label': 'Slots that have moved' }),
    h('p', null, `${count(done)} of ${counted(total, 'slot')} moved (${percent(done, total)})`, typeof left === 'number' && `, about ${duration(left)} left`, '. ',
      h('a', { href: '#/moves' }, 'Show the moves')))
}

/** @param {Overview} overview */
function members({ cluster }) {
  return h('section', null, h('h2', null, 'Control plane ', h('small', null, `ring ${cluster.version.generation}-${cluster.version.number}`)),
    table({
      label: 'Members of the control plane', rows: cluster.members, key: ({ id, name }) => id ?? name, columns: [
        { name: 'Name', cell: ({ name }) => memberLink(name) },
        { name: 'State', cell: member => mark(...memberState(member)) },
        { name: 'Role', cell: memberRole },
      ],
    }))
}
