// Where a key was at a moment of the history, since when, and until when. What `stead ring locate --at` shows.

import { clock, version } from '../lib/format.js'
import { keyOf, keyQuery } from '../lib/keys.js'
import { pointName } from '../lib/moments.js'
import { readLocation } from '../lib/past.js'
import { h } from '../lib/view.js'
import { facts } from '../parts/facts.js'
import { keyForm } from '../parts/keyform.js'
import { keyHint } from '../parts/keyhint.js'
import { causeOf, keyMoves, primary } from '../parts/keymoves.js'
import { listed, nodeLink, pastRingLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { pastNote } from '../parts/past.js'
import { keyName, keyTitle } from '../parts/usertext.js'

/** @typedef {import('../lib/historytypes.js').PastLocation} PastLocation */

/** @type {import('../app.js').Open} */
export function pastKey(app, _, query) {
  const [key, at] = [keyOf(query), query.get('at') ?? '']
  const moves = keyMoves(app, key)
  /** @type {PastLocation | null} */
  let found = null
  return {
    title: `Where was ${keyTitle(key)} ${pointName(at)}?`,
    async refresh() {
      moves.refresh()
      found = await readLocation(key, at)
    },
    view: () => [h('h1', { tabindex: -1 }, 'Where was a key?'), keyForm(app, query), keyHint(found?.hint, at), found && describe(found), moves.view()],
  }

  /** @param {PastLocation} location */
  function describe({ group, slot, version: ring, replicas: [served, ...copies], past: { since, until, primary_only: isPrimaryOnly, absence } }) {
    return h('section', { key: 'location' },
      pastNote(`#/key?${keyQuery(key)}`, `The ring was at version ${version(ring)}.`),
      h('p', { class: 'lead', role: 'status' }, h('b', null, keyName(key)), absence && describeAbsence(absence),
        served ? [' was on ', nodeLink(served.id)] : ' had no node', ` ${pointName(at)}. `,
        served?.status === 'down' && mark('bad', 'This node was down.')),
      facts([
        ['Since', since ? describeMove(since, ['from ', primary(since.from)]) : 'before the history begins'],
        ['Until', until ? describeMove(until, ['to ', primary(until.to)]) : 'it has not moved since'],
        ['Copies', isPrimaryOnly ? 'no longer known' : copies.length > 0 && listed(copies.map(({ id }) => nodeLink(id)))],
        ['Group', group],
        ['Slot', pastRingLink(at, String(slot), slot)],
      ]))
  }

  /** What follows the key's name, up to the subject of the next sentence. @param {import('../lib/historytypes.js').KeyAbsence} absence */
  function describeAbsence({ deleted, created }) {
    const when = (/** @type {string} */ time) => clock(new Date(time), app.live.now())
    if (!created) return ` had been deleted (${when(deleted ?? '')}). Unless it was written again, it did not exist then. Its slot`
    return ` did not exist then: it was ${deleted ? `deleted (${when(deleted)}), and ` : ''}created later (${when(created)}). Its slot`
  }

  /**
   * @param {import('../lib/historytypes.js').KeyMove} move
   * @param {import('../lib/view.js').Content} direction
   */
  function describeMove(move, direction) {
    return [`${clock(new Date(move.time), app.live.now())}, `, direction, ': ', causeOf(move), move.actor && `, by ${move.actor}`]
  }
}
