// Moves: slots on their way to other nodes, how long that still takes, and what operators can do with nodes.

import { get } from '../lib/api.js'
import { clock, count, counted, duration, percent, readable, size } from '../lib/format.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { balance, cancel, rebalance } from '../parts/actions.js'
import { propose } from '../parts/dialog.js'
import { nodeButtons } from '../parts/nodebuttons.js'
import { choice } from '../parts/fields.js'
import { changeLink, nodeLink } from '../parts/links.js'
import { loadView } from '../parts/load.js'
import { mark } from '../parts/mark.js'
import { changeState, nodeState } from '../parts/state.js'

/** @typedef {import('../lib/types.js').Change} Change */
/** @typedef {import('../lib/types.js').Node} Node */

const changesRead = 1000
/** A period that began this long ago has all unfinished changes, also if the clocks of members differ. In ms. */
const recently = 60_000
const nodesRead = 200

/** @type {import('../app.js').Open} */
export function moves(app) {
  /** @type {Change[] | null} */
  let running = null
  /** @type {Node[]} */
  let nodes = []
  let wanted = ''
  /** @type {Reading<import('../parts/load.js').ClusterLoad>} */
  const load = new Reading(() => app.update())
  return {
    title: 'Moves',
    polls: true,
    async refresh() {
      load.renew(() => get('load'))
      const [changes, list] = await Promise.all([recentChanges(), get('nodes', { limit: nodesRead })])
      running = changes.changes.filter((/** @type {Change} */ { status }) => ['pending', 'running', 'held'].includes(status))
      nodes = list.nodes
    },
    view: () => [
      h('h1', { tabindex: -1 }, 'Moves'),
      running?.length === 0 && h('p', null, 'No change is moving slots.'),
      app.live.overview?.cluster.degraded && h('p', { class: 'note warn' }, readable(app.live.overview.cluster.degraded.summary), '.'),
      running?.map(change => progress(change)),
      load.value && app.live.overview?.cluster.settings.state !== 'none' && h('section', null, h('h2', null, 'Load'), loadView(load.value),
        app.operator && h('p', { class: 'buttons' }, h('button', { onclick: () => propose(app, balance()) }, 'Even out the load …'))),
      app.operator && start(),
    ],
  }

  function recentChanges() {
    const time = app.live.overview?.time
    return get('ring/changes', { no_data: 'true', since: time && new Date(Date.parse(time) - recently).toISOString(), limit: changesRead })
  }

  /** @param {string} time */
  function at(time) { return clock(new Date(time), app.live.now()) }

  /** @param {Change} change */
  function progress(change) {
    const { id, cause, progress: { done, total, end, rate, bytes_left: left, waits, blocked, in_use: inUse } } = change
    const remaining = end ? Math.max(1, (Date.parse(end) - app.live.now().getTime()) / 1000) : undefined
    return h('section', { key: id, class: 'move' },
      h('h2', null, changeLink(id, cause), changeState(change)),
      total > 0 && [
        h('progress', { value: done, max: total, 'aria-label': `Slots that ${cause} has moved` }),
        h('p', null, `${count(done)} of ${counted(total, 'slot')} moved (${percent(done, total)})`,
          left && `, ${size(left)} to copy`, rate && ` at ${size(rate)} per second`,
          remaining && `, done in about ${duration(remaining)}`, '.'),
      ],
      waits?.map(({ node, slots, since, until, next }) => h('p', { key: `w${node}`, class: 'note warn' },
        counted(slots, 'slot'), ' must wait for ', nodeLink(node), `, which is down since ${at(since)}`,
        until && `; others replace it at ${at(until)}`, `. What to do: ${readable(next)}.`)),
      inUse && h('p', { class: 'note' }, counted(inUse.slots, 'slot'), ` must wait to be idle (no socket or request for ${inUse.idle})`,
        inUse.oldest && `; the oldest room is in slot ${inUse.oldest.slot}, since ${at(inUse.oldest.since)}`, `. If you cannot wait: ${inUse.next}.`),
      blocked?.map(({ slot, to, reason }) => h('p', { key: `b${slot}`, class: 'note warn' }, `Slot ${slot} cannot move to ${to}: ${reason}.`)),
      app.operator && h('p', { class: 'buttons' }, h('button', { onclick: () => propose(app, cancel(change)) }, 'Cancel …')))
  }

  /** A field for a node, then the buttons for it. */
  function start() {
    const node = nodes.find(({ id }) => id === wanted) ?? nodes[0]
    if (!node) return
    return [
      h('section', null, h('h2', null, 'Stop or repair a node'),
        h('p', null, 'Drain it to move its slots away first. Begin its maintenance if it will soon be back. Each button first shows what would happen.'),
        h('div', { key: 'moves filter', class: 'filter' },
          choice('Node', node.id, nodes.map(({ id }) => [id, id]), id => { wanted = id; app.update() }),
          mark(...nodeState(node)), nodeButtons(app, node)),
        nodes.length === nodesRead && h('p', null, 'There are more nodes: ', h('a', { href: '#/nodes' }, 'find one'), ', and use the buttons on its page.')),
      h('section', null, h('h2', null, 'Spread the slots evenly'),
        h('p', { class: 'buttons' }, h('button', { onclick: () => propose(app, rebalance()) }, 'Spread …'))),
    ]
  }
}
