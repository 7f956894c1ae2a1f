// Asks before something is changed: first it shows what would happen, then it does exactly that.

import { isOutcomeUnknown, Problem } from '../lib/api.js'
import { h } from '../lib/view.js'
import { explain } from './problem.js'

/** @typedef {import('../lib/view.js').Content} Content */
/** @typedef {(app: import('../app.js').App) => Content} View */

/**
 * @typedef {object} Proposal
 * @property {Content} title
 * @property {string} button  what the button says that makes the change
 * @property {() => Promise<{ view: View, possible: boolean }>} plan  finds out what would happen
 * @property {(progressed: (text: string) => void) => Promise<Content>} apply  makes the change, and says what has happened
 * @property {boolean} [loses]  the change loses data
 */

/**
 * @typedef {{ proposal: Proposal, plan?: { view: View, possible: boolean }, busy: boolean, progress?: string, done?: Content,
 *   problem?: Problem, tried?: boolean }} Step
 */

/** The open dialog; there is one at most. @type {Step | null} */
let open = null

/**
 * @param {import('../app.js').App} app
 * @param {Proposal} proposal
 */
export async function propose(app, proposal) {
  /** @type {Step} */
  const current = { proposal, busy: true }
  open = current
  app.update()
  await work(app, current, async () => { current.plan = await proposal.plan() })
}

/**
 * Runs a step of the dialog, and shows its problem if there is one.
 * @param {import('../app.js').App} app
 * @param {Step} current
 * @param {() => Promise<void>} step
 */
async function work(app, current, step) {
  current.busy = true
  current.problem = undefined
  app.update()
  try {
    await step()
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    current.problem = error
    if (error.code === 'plan_stale') current.plan = await current.proposal.plan().catch(() => undefined)
  }
  current.busy = false
  app.update()
}

/** Closes the dialog: someone has followed a link in it. */
export function dismiss() { open = null }

/** @param {import('../app.js').App} app */
export function dialog(app) {
  if (!open) return
  const current = open
  const { proposal, plan, busy, done, problem } = current
  const close = () => { open = null; app.refresh() }
  const progressed = (/** @type {string} */ text) => { current.progress = text; app.update() }
  const possible = !done && plan?.possible
  const apply = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault()
    if (!possible || busy) return
    Object.assign(current, { progress: 'Working', tried: true })
    work(app, current, async () => { current.done = await proposal.apply(progressed) })
  }
  return h('dialog', { 'aria-labelledby': 'dialog-title', onclose: close, drawn: (/** @type {HTMLDialogElement} */ element) => show(element, busy) },
    h('div', { key: plan ? 'planned' : 'opened', class: 'shield' }),
    h('h2', { id: 'dialog-title' }, proposal.title),
    h('form', { onsubmit: apply },
      h('div', null, problem && h('p', { class: 'note bad', role: 'alert' }, explain(problem, app.live.overview),
        plan && isOutcomeUnknown(problem) && [' The change may have been made: see the ', h('a', { href: '#/history' }, 'history'), '.'])),
      h('div', { role: done ? 'status' : undefined }, done ? h('p', null, done) : plan?.view(app)),
      h('div', { role: 'status' }, busy && h('p', null, `${current.progress ?? 'Finding out what would happen'} …`)),
      h('p', { class: 'buttons' },
        h('button', { type: 'button', onclick: close }, current.tried ? 'Close' : 'Change nothing'),
        possible && h('button', { class: proposal.loses ? 'main loses' : 'main', disabled: busy }, proposal.button))))
}

/** @type {WeakSet<Element>} the fields that have had the focus */
const focused = new WeakSet()

/**
 * Opens the dialog. Its first field gets the focus, or the button that changes nothing.
 * @param {HTMLDialogElement} element
 * @param {boolean} busy
 */
function show(element, busy) {
  if (!element.open) element.showModal()
  const first = element.querySelector('input') ?? element.querySelector('button')
  if (!first || busy || focused.has(first) && document.activeElement?.matches('dialog :not(:disabled)')) return
  focused.add(first)
  first.focus()
}
