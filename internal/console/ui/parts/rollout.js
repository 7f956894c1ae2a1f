// The status of a release, and how far a program's rollout is.

import { clock, count, counted } from '../lib/format.js'
import { h } from '../lib/view.js'
import { command } from './command.js'
import { keyLink } from './links.js'
import { mark } from './mark.js'
import { userText } from './usertext.js'

/** @typedef {import('../lib/keytypes.js').Program} Program */
/** @typedef {import('../lib/keytypes.js').Release} Release */
/** @typedef {import('../lib/keytypes.js').ReleaseCount} ReleaseCount */

/** @param {Release} release */
const isForAll = ({ status, share }) => status === 'active' && share === 100

/**
 * The words are those of `stead programs`.
 * @param {Program} program
 * @param {Release} release
 */
export function releaseState({ releases }, release) {
  const { number, status, share } = release
  if (status === 'withdrawn') return mark('off', 'rolled back with data')
  if (status === 'reverted') return mark('off', 'rolled back')
  if (releases.some(other => other.number > number && isForAll(other))) return mark('off', 'superseded')
  if (isForAll(release)) return mark('good', 'current')
  if (status === 'active') return mark('busy', `canary ${share}%`)
  if (status === 'stopped') return mark(release.failures?.length ? 'bad' : 'off', status)
  return mark('busy', status)
}

/**
 * How many of a program's keys run its newest release that is not rolled back, and what happens to the others.
 * @param {Program} program
 * @param {ReleaseCount[]} counts  of this program
 */
export function rollout({ name, releases }, counts) {
  const newest = releases.findLast(({ status }) => status === 'active' || status === 'stopped')
  const own = counts.find(({ release }) => release === newest?.number)
  if (!newest || !own) return
  const total = counts.reduce((sum, { keys }) => sum + keys, 0)
  if (!total) return h('p', { class: 'quiet' }, 'No key has this program.')
  const pinned = counts.reduce((sum, other) => sum + (other === own ? 0 : other.pinned), 0)
  const rest = [
    newest.status === 'active' && newest.share < 100 && `It is a canary for ${newest.share}% of the keys.`,
    own.due && `Due at their next start: ${count(own.due)}.`,
    own.failed && `Could not start it: ${count(own.failed)}.`,
    pinned && `Fixed to another release: ${count(pinned)}.`,
  ]
  return [
    h('div', { class: 'rollout' },
      h('p', { role: 'status' }, h('b', null, `Release ${newest.number} runs for ${count(own.keys)} of ${counted(total, 'key')}.`), rest.map(text => text && ` ${text}`)),
      h('progress', { max: total, value: own.keys, 'aria-label': `Rollout of release ${newest.number} of ${name}` })),
    newest.status === 'stopped' && newest.failures?.length && h('p', { class: 'note bad' },
      `The rollout has stopped, because release ${newest.number} has not started for some keys. What to do: deploy a correction, or continue with `,
      command(`stead programs promote ${name}`), '.'),
  ]
}

/**
 * Why keys could not start releases, with the last lines of their programs.
 * @param {ReleaseCount[]} counts  of one program
 * @param {Date} now
 */
export const failedStarts = (counts, now) => counts.toReversed().flatMap(({ failures = [] }) => failures).map(({ key, release, time, reason, output }) =>
  h('div', { key: `${release} ${key}`, class: 'failure' },
    h('p', null, `Release ${release} has not started for `, keyLink(key), ` (${clock(new Date(time), now)}): `, userText(reason)),
    output && h('div', { class: 'output' }, output.trimEnd().split('\n').map(line => h('div', null, userText(line))))))
