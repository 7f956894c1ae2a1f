// Jobs: a request to each key. What `stead jobs` shows.

import { get } from '../lib/api.js'
import { clock, count } from '../lib/format.js'
import { h } from '../lib/view.js'
import { command } from '../parts/command.js'
import { jobProgress, jobRequest, jobState } from '../parts/jobs.js'
import { jobLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { table } from '../parts/table.js'

/** @type {import('../app.js').Open} */
export function jobs(app) {
  /** @type {import('../lib/keytypes.js').Job[] | null} */
  let list = null
  return {
    title: 'Jobs',
    polls: true,
    async refresh() { list = (await get('jobs')).jobs ?? [] },
    view: () => [
      h('h1', { tabindex: -1 }, 'Jobs ', h('small', null, 'a request to each key')),
      list && (list.length ? table({
        label: 'Jobs', rows: list, key: ({ id }) => id, columns: [
          { name: 'Job', cell: job => [h('div', { class: 'word' }, jobLink(job.id)), h('small', null, jobRequest(job))] },
          { name: 'Status', cell: jobState },
          { name: 'Progress', cell: job => h('div', { class: 'word' }, jobProgress(job)) },
          { name: 'Failed', number: true, cell: ({ failed }) => failed ? mark('bad', count(failed)) : '0' },
          { name: 'Started', minor: true, cell: ({ created, actor }) => [clock(new Date(created), app.live.now()), h('small', null, `by ${actor}`)] },
        ],
      }) : h('p', null, 'There is no job. ', app.operator && ['To start one: ', command("stead keys each POST '/t/{key}/migrate'")])),
    ],
  }
}
