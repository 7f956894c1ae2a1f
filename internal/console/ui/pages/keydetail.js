// One key: its state, site, size, traffic, limits, replicas, files, alarms, program, usage, log, moves and history, and what an operator can do with it.

import { get } from '../lib/api.js'
import { keyPieces } from '../lib/escapes.js'
import { clock } from '../lib/format.js'
import { keyOf } from '../lib/keys.js'
import { hasSites } from '../lib/kinds.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { propose } from '../parts/dialog.js'
import { erasures } from '../parts/erasures.js'
import { copy, deletion, detailOf, erasure, lifeOf } from '../parts/keychanges.js'
import { conditionsOf, keyHeadline } from '../parts/keycondition.js'
import { keyHistory } from '../parts/keyhistory.js'
import { addHost, hostSection } from '../parts/keyhosts.js'
import { limit, limitList, limitsOf, suspend } from '../parts/keylimits.js'
import { keyLog } from '../parts/keylog.js'
import { keyMoves } from '../parts/keymoves.js'
import { restart, setVariable, variableSection } from '../parts/keyprogram.js'
import { alarmSection, fileSection, keyFigures, processSection, replicaSection, section } from '../parts/keysections.js'
import { keyUsage } from '../parts/keyusage.js'
import { onlyOperators, problemNote } from '../parts/problem.js'
import { resume } from '../parts/suspended.js'
import { keyName, keyTitle, nameLengthMax, userText, wholeKey } from '../parts/usertext.js'

/** @typedef {import('../lib/keytypes.js').KeyDetail} KeyDetail */
/** @typedef {import('../lib/keytypes.js').Restriction} Restriction */

/**
 * The members know limits and suspensions. So the page has these also if the key's node is down, or its service does not know its keys.
 * @type {import('../app.js').Open}
 */
export function keyDetail(app, _, query) {
  const key = keyOf(query)
  if (!key) return { title: 'No such key', view: () => [h('h1', { tabindex: -1 }, 'No such key'), h('p', null, 'The address names no key.')] }
  /** @type {Reading<{ found: KeyDetail | null }>} */
  const detail = new Reading(() => app.update())
  /** @type {Reading<Map<string, import('../lib/keytypes.js').KeyCondition>>} */
  const conditions = new Reading(() => app.update())
  /** @type {import('../lib/keytypes.js').LimitList | undefined} */
  let limits
  /** @type {Restriction | undefined} */
  let restriction
  const pending = erasures(app, key)
  const history = keyHistory(app, key)
  const moves = keyMoves(app, key)
  const usage = keyUsage(app, key)
  const log = keyLog(app, key)
  return {
    title: `Key ${keyTitle(key)}`,
    polls: true,
    async refresh() {
      if (!app.operator) return
      pending.refresh()
      moves.refresh()
      conditions.renew(signal => conditionsOf([key], signal))
      readFromNode()
      const [list, { keys }] = await Promise.all([limitsOf(key), get('keys/suspended')])
      limits = list
      restriction = keys.find((/** @type {Restriction} */ one) => one.key === key)
    },
    close() { detail.stop(); conditions.stop(); usage.close(); log.close(); history.close() },
    view: () => [h('h1', { tabindex: -1 }, 'Key ', keyName(key)), app.operator ? describe(detail.value?.found) : onlyOperators(app, 'keys, their usage and their logs')],
  }

  async function readFromNode() {
    await detail.renew(async signal => ({ found: await detailOf(key, signal) }))
    if (!detail.value && !detail.problem) return
    const found = detail.value?.found
    history.refresh(String(found?.has_state))
    if (found?.has_state && !found.process) return // the cluster has no --per-key
    usage.refresh(String(found?.has_state))
    if (found?.process || usage.isCounted() || log.hasBegun()) log.refresh()
  }

  /** @param {KeyDetail | null | undefined} found  undefined: the node has not said */
  function describe(found) {
    const now = app.live.now()
    const condition = conditions.value?.get(key)
    const hasHeadline = condition && (condition.state || condition.restriction || found) // without a program, only its node knows whether a key exists
    return [
      h('div', null, hasHeadline && keyHeadline(app, condition)),
      h('div', null,
        keyPieces(key).length > nameLengthMax && h('details', null, h('summary', null, 'The whole key'), h('p', null, wholeKey(key))),
        detail.problem?.message !== app.problem?.message && problemNote(app, detail.problem),
        found === null && h('p', { class: 'lead' }, 'The key has no state and no alarms.'),
        !detail.value && !detail.problem && h('p', { role: 'status' }, 'Asking its node …'),
        restriction && restrictionNote(restriction),
        pending.view()),
      buttons(found),
      found && keyFigures(found, now),
      usage.view(found?.has_state ? found.process?.settings?.life ?? '0' : undefined),
      log.view(),
      h('div', { key: 'columns', class: 'columns' }, limits && section('Limits', limitList(limits)), found && replicaSection(found)),
      found && [hostSection(app, found), variableSection(app, found), fileSection(found), alarmSection(found, now), processSection(found, now)],
      moves.view(),
      history.view(),
    ]
  }

  /** @param {Restriction} restriction */
  function restrictionNote({ status, by_operator, since, until, reason, message }) {
    const at = (/** @type {string} */ time) => clock(new Date(time), app.live.now())
    const what = by_operator ? `An operator has suspended this key at ${at(since)}`
      : status === 'suspended' ? `This key is suspended until ${at(until)}` : `This key is a suspect until ${at(until)}`
    return h('p', { class: `note ${status === 'suspended' ? 'bad' : 'warn'}` }, what, reason ? [': ', userText(reason)] : '.',
      message ? [' — visitors see: ', userText(message)] : '')
  }

  /** @param {KeyDetail | null | undefined} found */
  function buttons(found) {
    const button = (/** @type {string} */ text, /** @type {() => import('../parts/dialog.js').Proposal} */ proposal) =>
      h('button', { key: text, onclick: () => propose(app, proposal()) }, text)
    const life = detail.problem ? undefined : lifeOf(found) // only the key's node can confirm a life
    return h('p', { class: 'buttons' },
      found?.has_state && found.process && [button('Restart …', () => restart(key)), button('Set a variable …', () => setVariable(key))],
      found?.has_state && hasSites(app.live) && button('Add a host …', () => addHost(key)),
      limits && [
        button('Limit …', () => limit(key, life)),
        !restriction?.by_operator && button('Suspend …', () => suspend(key, life)),
        restriction && button('Resume …', () => resume(/** @type {Restriction} */ (restriction))),
      ],
      found?.has_state && button('Copy …', () => copy(app, key)),
      (found?.has_state || found?.alarms?.length) && button('Delete …', () => deletion(app, key)),
      found !== undefined && button('Erase …', () => erasure(app, key)))
  }
}
