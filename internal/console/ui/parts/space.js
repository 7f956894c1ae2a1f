// How much state a node has, and how much more it can store. What `stead nodes` shows.

import { size } from '../lib/format.js'
import { mark } from './mark.js'

/** @typedef {import('../lib/types.js').Node} Node */

/** The room of a node without a disk. */
const unlimited = 2 ** 53

/** A beat leaves out a size of 0. @param {Node} node */
const bytesOf = ({ load, store }) => load?.bytes ?? (load && store?.used === 0 ? 0 : undefined)

/** @param {Node} node */
const roomOf = ({ store }) => store && !store.damaged && store.room < unlimited ? store.room : undefined

/** @param {Node} node */
export function stateSize(node) {
  const bytes = bytesOf(node)
  return bytes !== undefined && size(bytes)
}

/** @param {Node} node */
export function freeSpace(node) {
  const room = roomOf(node)
  return node.store?.full ? mark('bad', 'nearly full') : room !== undefined && size(room)
}

/** @type {import('./table.js').Column<Node>[]} */
export const spaceColumns = [
  { name: 'Size', number: true, minor: true, by: node => bytesOf(node) ?? -1, cell: node => stateSize(node) || '–' },
  { name: 'Free space', number: true, minor: true, by: node => roomOf(node) ?? -1, cell: node => freeSpace(node) || '–' },
]
