// The condition of a node, a proxy or a change, as a mark.

import { clock } from '../lib/format.js'
import { h } from '../lib/view.js'
import { mark } from './mark.js'

/**
 * @param {import('../lib/types.js').Node} node
 * @param {import('../lib/types.js').TrafficOf} [traffic]
 * @returns {[import('./mark.js').Mood, string]}
 */
export function nodeState(node, traffic) {
  const maintenance = node.maintenance && new Date(node.maintenance) > new Date()
  if (node.status === 'down') return node.draining && !node.slots ? ['off', 'drained, down'] : maintenance ? ['warn', 'down, in maintenance'] : ['bad', 'down']
  if (node.status === 'suspect') return ['warn', 'silent']
  if (node.cut_off) return ['bad', 'cut off']
  if (node.broken_from || node.flapping_from) return ['warn', 'broken link']
  if (traffic?.failing) return ['bad', 'failing']
  if (node.stopping) return ['busy', 'stopping']
  if (node.draining) return node.slots ? ['busy', 'draining'] : ['off', 'drained']
  if (node.unsteady) return ['busy', 'unsteady']
  if (traffic?.slow) return ['warn', 'slow']
  return maintenance ? ['off', `in maintenance until ${clock(new Date(/** @type {string} */ (node.maintenance)))}`] : ['good', 'up']
}

/**
 * The state of a node or a proxy, as far as the overview has it.
 * @param {string} id
 * @param {import('../lib/types.js').Count | undefined} counts
 * @param {import('../lib/types.js').TrafficOf} [traffic]
 * @returns {[import('./mark.js').Mood, string]}
 */
export function briefState(id, counts, traffic) {
  if (counts?.names.down.includes(id)) return ['bad', 'down']
  if (counts?.cut_off?.includes(id)) return ['bad', 'cut off']
  if (counts?.names.suspect?.includes(id)) return ['warn', 'silent']
  if (traffic?.failing) return ['bad', 'failing']
  if (counts?.names.draining?.includes(id)) return ['off', 'draining or drained']
  return traffic?.slow ? ['warn', 'slow'] : ['good', 'up']
}

/** How bad a condition is; the worst come first in lists. @type {Record<import('./mark.js').Mood, number>} */
export const severity = { bad: 0, warn: 1, busy: 2, off: 3, good: 4 }

/**
 * @param {import('../lib/types.js').Proxy} proxy
 * @returns {[import('./mark.js').Mood, string]}
 */
export function proxyState(proxy) {
  if (proxy.status === 'down') return ['bad', 'down']
  if (proxy.cut_off) return ['bad', 'cut off']
  if (proxy.nack) return ['bad', 'rejects the ring']
  if (proxy.status === 'draining') return ['busy', 'stopping']
  if (proxy.troubles?.some(trouble => trouble.given_up)) return ['warn', 'cannot reach a node']
  return ['good', 'up']
}

/**
 * @param {import('../lib/types.js').Member} member
 * @returns {[import('./mark.js').Mood, string]}
 */
export function memberState({ id, alive, leader }) {
  if (!id) return ['busy', 'has not joined yet']
  return alive ? ['good', leader ? 'up, leader' : 'up'] : ['bad', 'down']
}

/** @param {import('../lib/types.js').Member} member */
export const memberRole = ({ voter, stage, note }) => [stage ?? (voter ? 'voter' : 'nonvoter'), note && h('small', null, note)]

/** @type {Record<import('../lib/types.js').Change['status'], import('./mark.js').Mood>} */
const changeMoods = { pending: 'busy', running: 'busy', done: 'good', superseded: 'off', held: 'bad', cancelled: 'off' }

/**
 * A command that changes data has the status done from its start. Its result comes later, in the detail.
 * @param {import('../lib/types.js').Change} change
 */
export function changeState({ kind, status, finished, detail = '' }) {
  if (kind === 'data' && !finished) return mark('off', 'begun')
  if (kind === 'data' && /(^|; )failed(:|$)/.test(detail)) return mark('bad', 'failed')
  return mark(changeMoods[status], status)
}
