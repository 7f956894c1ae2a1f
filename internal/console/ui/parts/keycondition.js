// Whether a key serves, which release it runs, and where its site is.

import { inquire } from '../lib/api.js'
import { counted, decode, size } from '../lib/format.js'
import { hasSites } from '../lib/kinds.js'
import { h } from '../lib/view.js'
import { mark } from './mark.js'
import { userText } from './usertext.js'

/** @typedef {import('../lib/keytypes.js').KeyCondition} KeyCondition */

/** A link shows this many characters of a site's address. A path may have a long key. */
const siteLengthMax = 100

/** @type {Record<string, [import('./mark.js').Mood, string]>} */
const states = {
  awake: ['good', 'awake'], asleep: ['off', 'asleep'], failing: ['bad', 'failing'], unresponsive: ['bad', 'not responding'],
  absent: ['off', 'does not exist'], unknown: ['warn', 'not known'], suspended: ['bad', 'suspended'], suspect: ['warn', 'suspect'],
  active: ['good', 'active'],
}

/**
 * Reads the conditions of up to 100 keys.
 * @param {string[]} keys
 * @param {AbortSignal} [signal]
 * @returns {Promise<Map<string, KeyCondition>>}
 */
export async function conditionsOf(keys, signal) {
  /** @type {{ keys: KeyCondition[] }} */
  const found = await inquire('keys/conditions', { keys }, signal)
  return new Map(found.keys.map(condition => [condition.key, condition]))
}

/** @param {KeyCondition} condition */
export function keyState({ restriction, state = 'active' }) {
  const name = restriction?.status ?? state
  const [mood, text] = states[name] ?? ['off', name]
  return mark(mood, text)
}

/** The release that a key has run last, with the one that follows. @param {KeyCondition} condition */
export function keyRelease({ program, release, next, pinned }) {
  if (!program) return '–'
  return [
    release ? `${program} ${release}` : program,
    next && h('small', { class: 'unbroken' }, `starts ${next} next`),
    !next && pinned && h('small', null, 'fixed'),
  ]
}

/**
 * A link to a key's site. The site is a tenant's, so it gets neither the address of the console nor a handle on its window.
 * @param {KeyCondition} condition
 */
export function siteLink({ site = '' }) {
  const shown = /^https?:\/\/(.+?)\/?$/.exec(site)?.[1]
  const text = shown && (shown.length > siteLengthMax ? `${shown.slice(0, siteLengthMax)}…` : shown)
  return text && h('a', { href: site, target: '_blank', rel: 'noopener noreferrer' }, text)
}

/** @param {KeyCondition} condition */
export function keyHost(condition) {
  const { hosts = 0 } = condition
  return [siteLink(condition) || '–', hosts > 1 && h('small', null, `${hosts} hosts`)]
}

/**
 * The beginning of a key's page.
 * @param {import('../app.js').App} app
 * @param {KeyCondition} condition
 */
export function keyHeadline(app, condition) {
  const { state, reason, program, release, next, large, remedy = '' } = condition
  const link = state !== 'absent' && hasSites(app.live) && siteLink(condition)
  const runs = program && [release ? `release ${release} of ${program}` : program, next && `, starts release ${next} next`]
  const isTroubled = state === 'failing' || state === 'unresponsive'
  return [
    h('p', { class: 'lead headline' },
      h('span', { role: 'status' }, keyState(condition)),
      link && h('span', null, link),
      runs && h('span', { class: 'quiet' }, runs)),
    isTroubled && reason && h('p', { class: 'note bad' }, 'What has failed: ', userText(reason)),
    large && sizeNote(large, remedy),
  ]
}

/** @type {Record<string, string>} */
const sizeStates = {
  near: 'The key will soon be too large for a disk', refused: 'The key is refused writes for its size', killed: 'The key was killed for its size',
}

/**
 * @param {import('../lib/keytypes.js').LargeKey} large
 * @param {string} remedy
 */
function sizeNote({ state, reason, largest, largest_bytes: bytes = 0, fullest, fullest_files: files = 0 }, remedy) {
  return h('p', { class: state === 'near' ? 'note warn' : 'note bad' },
    `${sizeStates[state] ?? sizeStates.refused}: `, userText(reason), '. ',
    largest && ['Its largest file is ', userText(decode(largest)), `, with ${size(bytes)}. `],
    fullest && [userText(decode(fullest)), ` has ${counted(files, 'file')}. `],
    h('br', null), 'What to do: ', userText(remedy))
}
