// Copying, deleting and erasing a key. Each first says what would be lost.

import { ask, Problem, sendLong } from '../lib/api.js'
import { clock, count, counted, size } from '../lib/format.js'
import { encodeKey, keyQuery } from '../lib/keys.js'
import { h } from '../lib/view.js'
import { propose } from './dialog.js'
import { ended, erasureState } from './erasures.js'
import { field } from './fields.js'
import { changeLink, keyLink } from './links.js'
import { keyName, wholeKey } from './usertext.js'

/** @typedef {import('../app.js').App} App */
/** @typedef {import('./dialog.js').Proposal} Proposal */
/** @typedef {import('../lib/keytypes.js').KeyDetail} KeyDetail */

/**
 * Reads a key; null if the cluster has nothing of it.
 * @param {string} key
 * @param {AbortSignal} [signal]
 * @returns {Promise<KeyDetail | null>}
 */
export const detailOf = (key, signal) => ask('keys/show', Object.fromEntries(keyQuery(key)), signal).catch(error => {
  if (error.code !== 'key_unknown') throw error
  return null
})

/**
 * The life that a change names, so that it cannot reach a later owner of the name.
 * @param {KeyDetail | null | undefined} detail  what the operator sees
 */
export const lifeOf = detail => detail?.process?.settings?.life

/**
 * @param {App} app
 * @param {KeyDetail} detail
 */
const stateOf = (app, { bytes, written }) => `${size(bytes)} of state${written ? ` (last write: ${clock(new Date(written), app.live.now())})` : ''}`

/**
 * What a deletion loses; nothing if the key has neither state nor alarms.
 * @param {App} app
 * @param {KeyDetail | null} detail
 */
function loss(app, detail) {
  const alarms = detail?.more_alarms ? `more than ${count(detail.alarms.length)} alarms` : detail?.alarms?.length && counted(detail.alarms.length, 'alarm')
  const lost = [detail?.has_state && stateOf(app, detail), alarms].filter(Boolean).join(' and ')
  return detail && lost && h('p', { class: 'note bad' }, 'The key ', h('b', null, wholeKey(detail.key)), ` loses ${lost}, on all replicas. Only a backup or the archive can undo this.`)
}

/** @param {(text: string) => void} progressed */
export const inWords = progressed => (/** @type {{ step: string, bytes?: number, total?: number }} */ { step, bytes, total }) =>
  progressed(step.replace(/^./, first => first.toUpperCase()) + (bytes ? `: ${size(bytes)}${total ? ` of about ${size(total)}` : ''}` : ''))

/**
 * @param {App} app
 * @param {string} key
 * @returns {Proposal}
 */
export function deletion(app, key) {
  /** @type {KeyDetail | null} */
  let shown = null
  return {
    title: ['Delete ', keyName(key), '?'], button: 'Delete the key', loses: true,
    async plan() {
      shown = await detailOf(key)
      const lost = loss(app, shown)
      const later = h('p', null, 'Its bytes leave the files of the nodes later. If you need proof of that, erase the key instead.')
      return { possible: Boolean(lost), view: () => lost ? [lost, later] : h('p', null, 'The key has neither state nor alarms.') }
    },
    async apply(progressed) {
      await sendLong('keys/delete', { key, life: lifeOf(shown) }, inWords(progressed))
      return 'The key is deleted.'
    },
  }
}

/**
 * @param {App} app
 * @param {string} key
 * @returns {Proposal}
 */
export function erasure(app, key) {
  /** @type {KeyDetail | null} */
  let shown = null
  return {
    title: ['Erase ', keyName(key), '?'], button: 'Erase the key', loses: true,
    async plan() {
      shown = await detailOf(key)
      const lost = loss(app, shown)
      return {
        possible: true, view: () => [
          lost || h('p', null, 'The key ', h('b', null, wholeKey(key)), ' has neither state nor alarms now.'),
          h('p', null, 'Every node removes the bytes of its state from its files. Nodes that are down do so when they return. Earlier backups keep the data.'),
        ],
      }
    },
    async apply(progressed) {
      const begun = await sendLong('keys/erase', { key, life: lifeOf(shown) }, inWords(progressed))
      progressed('The key is deleted. The nodes erase its bytes')
      return [erasureState(await ended(begun)), ' This is ', changeLink(begun.id), '. ', begun.note]
    },
  }
}

/**
 * @param {App} app
 * @param {string} from
 * @returns {Proposal}
 */
export function copy(app, from) {
  let target = ''
  const view = () => [
    h('p', null, 'The other key gets the state that this one has now, without its alarms and limits. If it has state, you are asked again.'),
    h('div', { class: 'fields' }, field('To the key', target, text => { target = text }, { type: 'text', required: true, autocapitalize: 'off' })),
  ]
  return {
    title: ['Copy ', keyName(from), '?'], button: 'Copy the key',
    plan: async () => ({ possible: true, view }),
    async apply(progressed) {
      const to = encodeKey(target)
      try {
        return await copyNow({ from, to }, progressed)
      } catch (error) {
        if (!(error instanceof Problem) || error.code !== 'precondition_failed') throw error
        propose(app, replacement(app, from, to))
      }
    },
  }
}

/**
 * @param {App} app
 * @param {string} from
 * @param {string} to
 * @returns {Proposal}
 */
function replacement(app, from, to) {
  return {
    title: ['Replace ', keyName(to), '?'], button: 'Replace its state', loses: true,
    async plan() {
      const detail = await detailOf(to)
      return {
        possible: true, view: () => h('p', { class: 'note bad' }, 'The key ', h('b', null, wholeKey(to)), ' exists. It loses ',
          detail?.has_state ? stateOf(app, detail) : 'what it has', ', and gets a copy of ', h('b', null, wholeKey(from)), '. Only a backup or the archive can undo this.'),
      }
    },
    apply: progressed => copyNow({ from, to, replace: true }, progressed),
  }
}

/**
 * @param {{ from: string, to: string, replace?: boolean }} request
 * @param {(text: string) => void} progressed
 */
async function copyNow(request, progressed) {
  const { bytes } = await sendLong('keys/copy', request, inWords(progressed))
  return [`Copied ${size(bytes)} to `, keyLink(request.to), '.']
}
