// Says why something has failed, and what to do.

import { counted } from '../lib/format.js'
import { forService } from '../lib/services.js'
import { h } from '../lib/view.js'
import { nodeLink } from './links.js'
import { linked } from './mentions.js'

/**
 * @param {import('../lib/api.js').Problem} problem
 * @param {import('../lib/types.js').Overview | null} overview  has the names to link
 * @returns {import('../lib/view.js').Content}
 */
export function explain({ code, message, next }, overview) {
  if (code === 'plan_stale') return 'The cluster has changed since. Here is what would happen now.'
  if (code === 'service_unknown') return [`${message}. `, h('a', { href: './' }, 'Show the services')]
  const isUnreached = message.startsWith('no member of the control plane responds') // says `stead console`, which cannot know of a leader
  if (code === 'no_leader' && !isUnreached) return 'The control plane has no leader now, so nothing can change. The members usually elect one within seconds.'
  return [linked(message, overview), !message.endsWith('.') && '.', next && ` What to do: ${forService(next)}.`]
}

/**
 * Why a part of a page is missing, if it is.
 * @param {import('../app.js').App} app
 * @param {import('../lib/api.js').Problem | null} problem
 */
export const problemNote = (app, problem) => problem && h('p', { class: 'note bad', role: 'alert' }, explain(problem, app.live.overview))

/**
 * Like problemNote, unless the top of the page says the same.
 * @param {import('../app.js').App} app
 * @param {import('../lib/api.js').Problem | null} problem
 */
export const partProblem = (app, problem) => ![app.problem, app.live.problem].some(said => said?.message === problem?.message) && problemNote(app, problem)

/**
 * What readers get instead of keys.
 * @param {import('../app.js').App} app
 * @param {string} what
 */
export const onlyOperators = ({ caller }, what) =>
  caller && h('p', { class: 'note' }, `Only operators see ${what}, because they are users' data. Your role is ${caller.role}.`)

/** @param {import('../lib/keytypes.js').MissingSlots} missing */
export const missingSlots = ({ slots, node, reason }) => h('p', { class: 'note warn', role: 'alert' },
  `Keys may be missing: ${counted(slots.length, 'slot')}`, node && [' of ', nodeLink(node)], ` could not be asked (${reason}).`)
