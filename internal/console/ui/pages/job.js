// One job: how far it is, which keys have failed and why, and what an operator can do with it.

import { ask, get } from '../lib/api.js'
import { clock, count, counted, duration } from '../lib/format.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { command } from '../parts/command.js'
import { facts } from '../parts/facts.js'
import { jobButtons, jobProgress, jobRequest, jobState } from '../parts/jobs.js'
import { keyLink } from '../parts/links.js'
import { onlyOperators, problemNote } from '../parts/problem.js'
import { table } from '../parts/table.js'
import { userText, wholeKey } from '../parts/usertext.js'

/** @typedef {import('../lib/keytypes.js').Job} Job */
/** @typedef {import('../lib/keytypes.js').JobFailures} JobFailures */

const failuresShown = 100

/** @type {Record<string, string>} */
const pauses = {
  operator: 'by an operator', first: 'after its first keys', failures: 'because too many keys have failed', error: 'because the nodes cannot run it',
}

/** @type {import('../app.js').Open} */
export function job(app, id) {
  const path = `jobs/${encodeURIComponent(id)}`
  /** @type {Job | null} */
  let found = null
  /** @type {Reading<JobFailures>} */
  const failures = new Reading(() => app.update())
  let readFor = '' // the nodes are asked for the failures again only when the job has changed
  return {
    title: `Job ${id}`,
    polls: true,
    async refresh() {
      const { failed, status, active } = found = /** @type {Job} */ (await get(path))
      const now = `${failed} ${status} ${active}`
      if (!app.operator || !failed || failures.busy || now === readFor && failures.value && !failures.value.unavailable) return
      readFor = now
      failures.start(firstFailures)
    },
    close: () => failures.stop(),
    view: () => [
      h('h1', { tabindex: -1 }, `Job ${id}`),
      found && [
        h('p', { class: 'lead' }, jobState(found), found.paused_by && ` ${pauses[found.paused_by] ?? ''}`),
        h('div', null, found.detail && h('p', { class: 'note' }, found.detail)),
        h('p', null, jobProgress(found)),
        jobButtons(app, found),
        facts(describe(found)),
        found.failed > 0 && h('section', null, h('h2', null, 'Failed keys ', h('small', null, count(found.failed))),
          app.operator ? [problemNote(app, failures.problem), failures.value && failureList(failures.value)] : onlyOperators(app, 'keys and responses')),
      ],
    ],
  }

  /** A part of the list may be empty although more follow. @param {AbortSignal} signal */
  async function firstFailures(signal) {
    /** @type {JobFailures} */
    const all = { failures: [] }
    do {
      const part = /** @type {JobFailures} */ (await ask(`${path}/failures`, { after: all.next }, signal))
      all.failures.push(...part.failures ?? [])
      if (part.unavailable) all.unavailable = [...all.unavailable ?? [], ...part.unavailable]
      all.next = part.next
    } while (all.next && all.failures.length <= failuresShown)
    return all
  }

  /** @param {Job} job @returns {[string, import('../lib/view.js').Content][]} */
  function describe(job) {
    const at = (/** @type {string} */ time) => clock(new Date(time), app.live.now())
    return [
      ['Request', jobRequest(job)],
      ['For', job.listed ? `a list of ${counted(job.listed, 'key')}` : job.prefix ? ['keys that begin with ', wholeKey(job.prefix)] : job.request && 'all keys'],
      ['Succeeded', count(job.succeeded)],
      ['Failed', count(job.failed)],
      ['Remaining', count(job.remaining)],
      ['Rate', job.rate && `at most ${job.rate} per second`],
      ['Pauses', !job.ended && `when more than ${counted(job.max_failures, 'key')} have failed`],
      ['Started', `${at(job.created)}, by ${job.actor}`],
      ['Ended', job.ended && `${at(job.ended)}, after ${duration((Date.parse(job.ended) - Date.parse(job.created)) / 1000)}`],
    ]
  }

  /** @param {JobFailures} list */
  function failureList({ failures, unavailable }) {
    return [
      unavailable && h('p', { class: 'note warn' }, `Failed keys may be missing: ${counted(unavailable.length, 'slot')} could not be asked.`),
      failures.length > 0 && table({
        label: 'Failed keys', rows: failures.slice(0, failuresShown), key: ({ key }) => key, columns: [
          { name: 'Key', cell: ({ key }) => h('div', { class: 'word' }, keyLink(key)) },
          { name: 'Status', number: true, cell: ({ status }) => status ?? 'none' },
          { name: 'Response', cell: ({ response }) => h('code', null, userText(response.trimEnd())) },
          { name: 'Time', number: true, minor: true, cell: ({ time }) => clock(new Date(time), app.live.now()) },
        ],
      }),
      failures.length > failuresShown && h('p', { class: 'quiet' }, 'There are more: ', command(`stead jobs show ${id}`)),
    ]
  }
}
