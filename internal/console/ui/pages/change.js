// What a change did to the ring, or what differs between two changes. Its name is a number, or two as in 3..7.

import { get } from '../lib/api.js'
import { clock, count, counted, percent, readable, version } from '../lib/format.js'
import { h } from '../lib/view.js'
import { cancel, rollBack } from '../parts/actions.js'
import { loss, moved, took } from '../parts/changes.js'
import { command } from '../parts/command.js'
import { propose } from '../parts/dialog.js'
import { facts } from '../parts/facts.js'
import { nodeLink, pastRingLink, slotLink } from '../parts/links.js'
import { explain } from '../parts/problem.js'
import { changeState } from '../parts/state.js'
import { table } from '../parts/table.js'

/**
 * @typedef {import('../lib/types.js').Change} Change
 * @typedef {{ id: string, before?: { slots: number, status: string }, after?: { slots: number, status: string } }} NodeDiff
 * @typedef {{ slot: number, before: { replicas: string[] }, after: { replicas: string[] } }} SlotDiff
 * @typedef {import('../lib/types.js').Version} Version
 * @typedef {{ from: Version, to: Version, slots: SlotDiff[], nodes: NodeDiff[], moved: number, share: number, primaries_only?: boolean,
 *   moved_by_others?: number, only_epochs?: number, settings?: import('../lib/types.js').SettingChange[] }} Diff
 */

const slotsShown = 200

/** @type {import('../app.js').Open} */
export function change(app, name) {
  const [from, to] = name.split('..')
  /** @type {Change | null} */
  let found = null
  /** @type {Diff | null} */
  let diff = null
  /** @type {import('../lib/api.js').Problem | null} */
  let gone = null
  let seen = ''
  return {
    title: to ? `Changes ${from} to ${to}` : `Change ${from}`,
    async refresh() {
      if (!to) found = await get(`ring/changes/${encodeURIComponent(from)}`)
      const state = JSON.stringify([found?.status, found?.progress.done, found?.last])
      if (state === seen) return
      gone = null
      diff = await get('ring/diff', to ? { from: `c${from}`, to: `c${to}` } : { change: `c${from}` }).catch(error => { gone = error; return null })
      seen = state
    },
    view: () => [
      found ? describe(found) : h('h1', { tabindex: -1 }, to ? `From change ${from} to change ${to}` : `Change ${from}`),
      gone && h('p', { class: 'note' }, explain(gone, app.live.overview)),
      diff && difference(diff),
    ],
  }

  /** @param {Change} change */
  function describe(change) {
    const { id, cause, status } = change
    const open = status === 'running' || status === 'pending' || status === 'held'
    return [
      h('h1', { tabindex: -1 }, cause, h('small', null, `change ${id}`)),
      h('p', { class: 'lead' }, changeState(change)),
      change.lossy && h('p', { class: 'note bad' }, `Warning: ${loss(change)}.`),
      app.operator && h('p', { class: 'buttons' },
        open && h('button', { key: 'cancel', onclick: () => propose(app, cancel(change)) }, 'Cancel …'),
        h('button', { key: 'back', onclick: () => propose(app, rollBack(change)) }, 'Roll back to here …')),
      facts([
        ['When', clock(new Date(change.time), app.live.now())],
        ['Who', change.actor],
        ['Took', took(change)],
        ['Moved', moved(change)],
        ['State left behind', change.leaves_state && counted(change.leaves_state, 'slot')],
        ['Remark', change.detail && readable(change.detail)],
        ['Ring', change.last.number && pastRingLink(`c${id}`, open ? 'The ring with this change so far' : 'The ring after this change')],
      ]),
    ]
  }
}

/** @param {Diff} diff */
function difference(diff) {
  const { from, to, nodes, moved: all, share, primaries_only: isPrimariesOnly, moved_by_others: byOthers, only_epochs: onlyEpochs, settings } = diff
  const slots = diff.slots.filter(({ before, after }) => before.replicas.join() !== after.replicas.join())
  const changed = nodes.toSorted((a, b) => Math.abs(gain(b)) - Math.abs(gain(a)))
  return h('section', null,
    h('h2', null, 'What differs', h('small', null, 'ring ', versionLink(from), ' to ', versionLink(to))),
    h('p', null, all ? `${counted(all, 'slot')} (${percent(share, 1)}) moved to another node` : 'No slot moved to another node',
      slots.length > all && `; of ${all ? 'another ' : ''}${counted(slots.length - all, 'slot')}, only copies moved`, '.'),
    onlyEpochs && h('p', null, `The same nodes have ${counted(onlyEpochs, 'slot')} again, with other epochs.`),
    settings && table({
      label: 'Settings that differ', rows: settings, key: ({ name }) => name, columns: [
        { name: 'Setting', cell: ({ name }) => name },
        { name: 'Before', cell: ({ before }) => before },
        { name: 'After', cell: ({ after }) => after },
      ],
    }),
    isPrimariesOnly && h('p', { class: 'note' }, 'Only primaries are compared: the history no longer knows the copies of that time.'),
    byOthers && h('p', { class: 'note' }, `Other changes moved ${counted(byOthers, 'slot')} meanwhile. The numbers of the nodes include these moves; the list of slots does not.`),
    nodes.length > 0 && table({
      label: 'Nodes that differ', rows: changed, key: ({ id }) => id, columns: [
        { name: 'Node', cell: ({ id }) => nodeLink(id) },
        { name: 'State', cell: course },
        { name: 'Slots before', number: true, minor: true, cell: ({ before }) => count(before?.slots ?? 0) },
        { name: 'After', number: true, cell: ({ after }) => count(after?.slots ?? 0) },
        { name: 'Change', number: true, cell: node => `${gain(node) < 0 ? '−' : '+'}${count(Math.abs(gain(node)))}` },
      ],
    }),
    slots.length > 0 && h('details', null, h('summary', null, `${counted(slots.length, 'slot')} with ${isPrimariesOnly ? 'another primary' : 'other nodes or copies'}`),
      table({
        label: 'Slots that differ', rows: slots.slice(0, slotsShown), key: ({ slot }) => slot, columns: [
          { name: 'Slot', cell: ({ slot }) => slotLink(slot) },
          { name: 'Before', cell: ({ before }) => before.replicas.join(', ') || 'no node' },
          { name: 'After', cell: ({ after }) => after.replicas.join(', ') || 'no node' },
        ],
      }),
      slots.length > slotsShown && h('p', null, `${counted(slots.length - slotsShown, 'other slot')}. This command lists all: `,
        command('stead ring diff --each-slot'))))
}

/** @param {Version} ring */
const versionLink = ring => pastRingLink(version(ring), version(ring))

/** @param {NodeDiff} node */
function course({ before, after }) {
  const [from, to] = [before?.status ?? 'new', after?.status ?? 'removed']
  return from === to ? to : `${from} → ${to}`
}

/** @param {NodeDiff} node */
const gain = ({ before, after }) => (after?.slots ?? 0) - (before?.slots ?? 0)
