// Returns a key to an earlier moment. It first says what that would undo, as `stead archive restore` does.

import { Problem, sendLong } from '../lib/api.js'
import { clock, counted, size } from '../lib/format.js'
import { keyArguments } from '../lib/keys.js'
import { h } from '../lib/view.js'
import { command } from './command.js'
import { facts } from './facts.js'
import { inWords } from './keychanges.js'
import { listed } from './links.js'
import { keyName, userText } from './usertext.js'

/** @typedef {import('../lib/archivetypes.js').Moment} Moment */
/** @typedef {import('../lib/archivetypes.js').RestorePlan} RestorePlan */

export const timeWithZone = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/

/**
 * @param {import('../app.js').App} app
 * @param {string} key
 * @param {Moment} moment
 * @param {() => void} tried  is called when the key may have changed
 * @returns {import('./dialog.js').Proposal}
 */
export function restore(app, key, moment, tried) {
  /** @type {RestorePlan} */
  let planned
  return {
    title: ['Restore ', keyName(key), '?'], loses: true,
    get button() { return planned?.other_life ? 'Replace it by the other key' : 'Restore the key' },
    async plan() {
      if (moment.at && !timeWithZone.test(moment.at)) {
        throw new Problem('invalid', 'There is no such time.', 'write it as 2026-12-31 15:03, or with its zone as 2026-12-31T14:03:00Z')
      }
      const { plans: [plan] } = await sendLong('archive/plans', { keys: [key], ...moment }, () => {})
      if (plan.problem) throw new Problem(plan.problem.code, plan.problem.detail, plan.problem.next)
      planned = plan
      return { possible: true, view: () => describe(planned, moment, app.live.now()) }
    },
    apply: async progressed => outcome(key, await sendLong('archive/restore', planned.restore, inWords(progressed)).finally(tried)),
  }
}

/**
 * @param {RestorePlan} plan
 * @param {Moment} moment
 * @param {Date} now
 */
function describe({ restore: { deletes }, last, undone, bytes, alarms, replaces, other_life, irreversible, notes = [] }, moment, now) {
  return [
    other_life && h('p', { class: 'note bad' }, h('b', null, 'This replaces the key by another key that has had its name, perhaps of a former owner.'),
      ' The present key ends, and the name serves the other key\'s data. Check its hosts afterwards.'),
    facts([
      ['Returns to', when(moment)],
      ['Keeps', last ? [`the change of ${exactClock(last.time, now)} (${last.kind}), and earlier ones`] : 'no change that the archive has'],
      ['Undoes', changeCount(undone)],
      ['State', deletes ? 'none' : size(bytes)],
      ['Alarms', alarms > 0 && `${counted(alarms, 'alarm')}, paused`],
    ]),
    deletes && replaces && h('p', { class: 'note bad' }, 'This deletes the key\'s state: it had none at that moment.'),
    notes.map(note => h('p', { class: 'note warn' }, 'Note: ', userText(note), '.')),
    irreversible ? h('p', { class: 'note bad' }, 'This restore cannot be undone: ', userText(irreversible), '.')
      : h('p', null, 'This restore can be undone. It also undoes what is written until you confirm it.'),
  ]
}

/** @param {Moment} moment */
function when({ at, before, change }) {
  if (before) return ['just before request ', requestList([before])]
  return at ?? (change ? `just after change ${change}` : 'just before the last restore')
}

/**
 * @param {string} key
 * @param {import('../lib/archivetypes.js').Restored} restored
 */
const outcome = (key, { deleted, bytes, alarms, late }) => [
  deleted ? 'The key is restored, and has no state.' : `The key is restored, with ${size(bytes)} of state.`,
  late && [' It was written after the plan, and that was undone too', late.changes > 0 && [': at least ', changeCount(late)], '.'],
  alarms > 0 && [' Its alarms are paused. To send them: ', command(`stead alarms resume ${keyArguments(key)}`)],
]

/** @param {import('../lib/archivetypes.js').ChangeCount} count */
const changeCount = ({ changes, requests = [], more_requests }) =>
  [counted(changes, 'change'), requests.length > 0 && [', by ', requestList(requests), more_requests && ' and other requests']]

/** @param {string[]} ids  which clients may have chosen */
export const requestList = ids => listed(ids.map(id => h('code', null, userText(id))))

/**
 * A time with its milliseconds.
 * @param {string} time
 * @param {Date} now
 */
export const exactClock = (time, now) => `${clock(new Date(time), now)}.${String(new Date(time).getMilliseconds()).padStart(3, '0')}`
