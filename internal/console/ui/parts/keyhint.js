// Says that someone has probably typed another key than they meant. Every text has a slot, so the answer alone would mislead.

import { keyQuery } from '../lib/keys.js'
import { h } from '../lib/view.js'
import { keyName } from './usertext.js'

/**
 * @param {import('../lib/historytypes.js').KeyHint | undefined} hint
 * @param {string} [at]  the point of the history that the question was about
 */
export function keyHint(hint, at) {
  if (!hint) return
  const { reason, likely } = hint
  const earlier = at ? `&${new URLSearchParams({ at })}` : ''
  return h('p', { key: 'hint', class: 'note warn', role: 'alert' }, `${reason[0].toUpperCase()}${reason.slice(1)}.`,
    likely && [' Did you mean ', h('a', { href: `#/key?${keyQuery(likely)}${earlier}` }, keyName(likely)), '?'])
}
