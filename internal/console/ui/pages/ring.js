// Ring: each slot as a square, with the node that serves it.

import { get } from '../lib/api.js'
import { count, counted, rate } from '../lib/format.js'
import { Slots, conditions } from '../lib/slots.js'
import { h } from '../lib/view.js'
import { rebalance } from '../parts/actions.js'
import { propose } from '../parts/dialog.js'
import { field } from '../parts/fields.js'
import { listed, nodeLink, slotLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { slotMap, slotSign } from '../parts/slotmap.js'
import { nodeState } from '../parts/state.js'
import { byID } from '../parts/traffic.js'
import { momentForm, pastRing } from './pastring.js'

/** @typedef {import('../lib/slots.js').Condition} Condition */
/** @typedef {{ slot: number, condition: Condition, hot: boolean }} Square */
/** @typedef {{ id: string, squares: Square[], settled: boolean, share?: number }} Group */

const groupsShown = 100
const evenMax = 1.1 // times a node's share
const nodesRead = 1000
const hotShare = 0.1 // of the requests for a node
const hotRateMin = 10 // per second
const rank = (/** @type {Condition} */ condition) => Object.keys(conditions).indexOf(condition)
const names = new Intl.Collator('en', { numeric: true })

/** @type {import('../app.js').Open} */
export function ring(app, name, query) {
  if (query.get('at')) return pastRing(app, name, query)
  const slots = new Slots()
  let match = query.get('node') ?? ''
  let chosen = query.has('slot') ? Number(query.get('slot')) : -1
  /** @type {Map<string, number>} weights of the nodes that take slots, if there are not too many */
  let weights = new Map()
  /** @type {Map<string, import('../lib/types.js').Node>} */
  let known = new Map()
  return {
    title: 'Ring',
    async refresh() {
      const [list] = await Promise.all([get('nodes', { limit: nodesRead }), slots.refresh()])
      /** @type {import('../lib/types.js').Node[]} */
      const nodes = list.total > nodesRead ? [] : list.nodes
      known = new Map(nodes.map(node => [node.id, node]))
      weights = new Map(nodes.filter(node => node.slots || !node.draining && node.status !== 'down').map(({ id, weight = 1 }) => [id, weight]))
    },
    view() {
      const heading = h('h1', { tabindex: -1 }, 'Ring ', slots.all.length > 0 && h('small', null, counted(slots.all.length, 'slot')))
      if (!slots.all.length) return heading
      const groups = group()
      const shown = groups.filter(({ id }) => id.includes(match))
      return [
        heading,
        failure(groups) || evenness(groups),
        legend(groups),
        h('div', { key: 'ring filter', class: 'filter' },
          field('Only nodes with', match, text => { match = text; app.update() }, { placeholder: 'name' }),
          field('Slot', chosen < 0 ? '' : chosen, text => choose(text ? Number(text) : -1), { type: 'number', min: 0, max: slots.all.length - 1 }),
          momentForm(app, '')),
        h('div', { role: 'status' }, slots.all[chosen] && detail(slots.all[chosen])),
        shown.slice(0, groupsShown).map(section),
        shown.length > groupsShown && h('p', null, `${counted(shown.length - groupsShown, 'other node')} not shown. Those with slots that are not settled come first.`),
      ]
    },
  }

  /** @param {number} slot */
  function choose(slot) {
    chosen = slot
    app.update()
  }

  /** The slots by the node that serves them. Nodes with slots that are not settled come first. @returns {Group[]} */
  function group() {
    const hot = new Set(hottest().map(({ slot }) => slot))
    /** @type {Map<string, Group>} */
    const groups = new Map([...slots.nodes.keys()].map(id => [id, { id, squares: [], settled: true }]))
    const unassigned = { id: '', squares: /** @type {Square[]} */ ([]), settled: false }
    for (const slot of slots.all) {
      const condition = slots.condition(slot)
      const of = groups.get(slot.primary) ?? unassigned
      of.squares.push({ slot: slot.slot, condition, hot: hot.has(slot.slot) })
      of.settled &&= condition === 'settled'
    }
    for (const { squares } of [...groups.values(), unassigned]) squares.sort((a, b) => rank(a.condition) - rank(b.condition)) // stable: by number otherwise
    const total = [...weights.values()].reduce((sum, weight) => sum + weight, 0)
    for (const of of groups.values()) {
      const weight = weights.get(of.id)
      if (weight && total) of.share = of.squares.length / (slots.all.length * weight / total)
    }
    const sorted = [...groups.values()].toSorted((a, b) => Number(a.settled) - Number(b.settled) || names.compare(a.id, b.id))
    return unassigned.squares.length ? [unassigned, ...sorted] : sorted
  }

  /** Says for how many slots requests fail. Beside that, an even spread is no good news. @param {Group[]} groups */
  function failure(groups) {
    const failing = groups.flatMap(({ squares }) => squares).filter(({ condition }) => rank(condition) < rank('degraded')).length
    return failing > 0 && h('p', null, mark('bad', `Requests fail for ${count(failing)} of ${counted(slots.all.length, 'slot')}`), '.')
  }

  /** Says how evenly the slots are spread. @param {Group[]} groups */
  function evenness(groups) {
    const shares = groups.flatMap(({ share }) => share ?? []).toSorted((a, b) => a - b)
    if (!shares.length) return
    const [least, most] = [shares[0], shares[shares.length - 1]].map(share => share.toFixed(2))
    if (app.live.overview?.cluster.settings.balance === 'load') {
      return h('p', null, 'Slots are placed by their ', h('a', { href: '#/moves' }, 'load'), `: nodes have ${least} to ${most} times their share of slots.`)
    }
    const even = Number(most) <= evenMax
    return [
      h('p', null, even ? mark('good', 'Spread evenly') : mark('warn', 'Not spread evenly'),
        least === most ? '.' : `: nodes have ${least} to ${most} times their share by weight.`),
      !even && app.operator && h('p', { class: 'buttons' }, h('button', { onclick: () => propose(app, rebalance()) }, 'Spread evenly …')),
    ]
  }

  /** The slots that get a large part of their node's requests. */
  function hottest() {
    const traffic = app.live.overview?.traffic
    const rates = byID(traffic?.nodes)
    return (traffic?.slots ?? []).filter(({ node = '', rate }) => rate >= hotRateMin && rate > hotShare * (rates.get(node)?.rate ?? Infinity))
  }

  /** @param {Group[]} groups */
  function legend(groups) {
    const counts = new Map()
    for (const { squares } of groups) for (const { condition } of squares) counts.set(condition, (counts.get(condition) ?? 0) + 1)
    const rows = Object.entries(conditions).filter(([condition]) => counts.get(condition))
    const hot = hottest()
    return h('dl', { class: 'legend' },
      rows.map(([condition, meaning]) => h('div', { key: condition },
        h('dt', null, slotSign(/** @type {Condition} */ (condition)), `${count(counts.get(condition))} ${condition}`), h('dd', null, meaning))),
      hot.length > 0 && h('div', { key: 'hot' }, h('dt', null, slotSign('hot'), `${count(hot.length)} hot`),
        h('dd', null, 'get more than a tenth of the requests for their node: ', listed(hot.slice(0, 10).map(({ slot }) => slotLink(slot))))))
  }

  /** @param {Group} of */
  function section({ id, squares, share }) {
    const states = Object.keys(conditions).map(condition => ({ condition, slots: squares.filter(square => square.condition === condition).length }))
    const label = states.filter(state => state.slots).map(state => `${count(state.slots)} ${state.condition}`).join(', ')
    const node = known.get(id)
    const down = slots.nodes.get(id)?.status === 'down'
    return h('section', { key: id, class: 'group' },
      h('h2', null, id ? nodeLink(id) : 'No node', h('small', null, counted(squares.length, 'slot')),
        share !== undefined && squares.length > 0 && Math.abs(share - 1) >= 0.05 && h('small', null, `${share.toFixed(2)} × its share`),
        node?.draining && !(down && squares.length) ? mark(...nodeState(node)) : down && mark('bad', 'down')),
      squares.length > 0 && slotMap({ slots: squares, chosen, label, choose }))
  }

  /** @param {import('../lib/slots.js').Slot} slot */
  function detail(slot) {
    const condition = slots.condition(slot)
    const copies = slot.isr.map(({ node }) => node).filter(node => node !== slot.primary)
    const busy = app.live.overview?.traffic?.slots?.find(({ slot: number }) => number === slot.slot)
    return h('p', { class: 'note' }, h('b', null, `Slot ${slot.slot}`), ' is ', condition, '. ',
      slot.primary ? [nodeLink(slot.primary), ` has served it since epoch ${slot.epoch}`] : 'No node serves it',
      slot.primary && (copies.length ? [', with copies on ', listed(copies.map(nodeLink))] : slots.copies > 1 && ', the only one in sync'), '. ',
      (condition === 'moving' || condition === 'degraded') && ['It should be on ', listed(slot.want.map(nodeLink)), '. '],
      busy && `It gets ${rate(busy.rate)} requests per second.`)
  }
}
