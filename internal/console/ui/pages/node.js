// One node: how it is, what it does, what happened to it, and what an operator can do with it.

import { get, trafficOf } from '../lib/api.js'
import { clock, count, counted, duration, size } from '../lib/format.js'
import { h } from '../lib/view.js'
import { changeList, lastChanges } from '../parts/changes.js'
import { facts } from '../parts/facts.js'
import { fileList } from '../parts/files.js'
import { findingList } from '../parts/findings.js'
import { mark } from '../parts/mark.js'
import { findingsAbout } from '../parts/mentions.js'
import { nodeButtons } from '../parts/nodebuttons.js'
import { freeSpace, stateSize } from '../parts/space.js'
import { nodeState } from '../parts/state.js'
import { byID, figures } from '../parts/traffic.js'

/** @typedef {import('../lib/types.js').Node} Node */

const changesShown = 10

/** @type {import('../app.js').Open} */
export function node(app, id) {
  /** @type {Node | null} */
  let found = null
  /** @type {import('../lib/types.js').TrafficOf | undefined} */
  let traffic
  /** @type {import('../lib/types.js').Change[]} */
  let changes = []
  return {
    title: `Node ${id}`,
    polls: true,
    async refresh() {
      changes = await lastChanges(changesShown, id) // first, because a node that was removed still has them
      const [read, [now]] = await Promise.all([get(`nodes/${encodeURIComponent(id)}`), trafficOf([id])])
      traffic = now
      found = read
    },
    view() {
      const heading = h('h1', { tabindex: -1 }, `Node ${id}`)
      if (!found) return [heading, app.problem && changes.length && history()]
      const course = app.live.traffic.flatMap(at => byID(at.nodes).get(id) ?? [])
      const state = nodeState(found, traffic)
      const findings = findingsAbout(app.live.overview, 'node', id)
      return [
        heading,
        h('p', { class: 'lead' }, mark(...state), !/up|down/.test(state[1]) && `, ${found.status === 'down' ? 'down' : 'up'}`, since(found)),
        findingList(findings, app.live.overview),
        traffic?.failing && !findings.length && h('p', { class: 'note warn' }, `This node is failing: ${traffic.failing}.`),
        traffic?.slow && !findings.length && h('p', { class: 'note warn' }, `This node is slow: ${traffic.slow}.`),
        found.moves?.blocked?.map(({ slot, to, reason }) => h('p', { class: 'note warn' }, `Slot ${slot} cannot move to ${to}: ${reason}.`)),
        nodeButtons(app, found),
        fileList(found.files, app.live.now()),
        traffic && found.status !== 'down' && h('section', null, h('h2', null, 'Traffic'), figures(traffic, course)),
        h('section', null, h('h2', null, 'Facts'), facts(describe(found))),
        history(),
      ]
    },
  }

  function history() {
    return h('section', null, h('h2', null, 'Last changes'),
      changes.length === 0 ? h('p', null, 'The history has no change of this node.') : changeList(changes, app.live.now()),
      h('p', null, h('a', { href: `#/history?node=${encodeURIComponent(id)}` }, 'All changes of this node')))
  }

  /** @param {Node} node */
  function since({ since: time }) {
    const now = app.live.now()
    return ` since ${clock(new Date(time), now)} (${duration((now.getTime() - Date.parse(time)) / 1000)})`
  }

  /** @param {Node} node @returns {[string, import('../lib/view.js').Content][]} */
  function describe(node) {
    const { load, moves } = node
    return [
      ['Serves', h('a', { href: `#/ring?node=${encodeURIComponent(id)}` }, counted(node.slots, 'slot'))],
      ['Keys', load?.keys && count(load.keys)],
      ['Size of its state', stateSize(node)],
      ['Free space', freeSpace(node)],
      ['Awake', load?.programs && `${counted(load.programs.awake, 'key')}, with ${size(load.programs.memory_bytes)} of memory`],
      ['Programs', load?.programs && `${count(load.programs.starts)} started, ${count(load.programs.crashes)} failed`],
      ['Moving', moves?.running && [counted(moves.running, 'slot'), moves.bytes_left && `, ${size(moves.bytes_left)} to copy`]],
      ['Waits to move', moves?.waiting && counted(moves.waiting, 'slot')],
      ['Address', node.address],
      ['Public address', node.public_address],
      ['Zone', node.zone],
      ['Weight', node.weight],
      ['Counts as down', node.lease === 'none' ? 'when its health check fails' : `after ${node.ttl ?? '2s'} of silence`],
      ['When it is down', node.on_down === 'reset' ? 'others get its slots, empty' : undefined],
      ['State is kept', node.volatile ? 'in memory' : undefined],
      ...Object.entries(node.meta ?? {}),
    ]
  }
}
