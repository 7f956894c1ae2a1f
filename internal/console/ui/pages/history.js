// History: which node served how many slots, and what changed the cluster, newest first. Two changes can be compared.

import { clock, day } from '../lib/format.js'
import { Paging } from '../lib/paging.js'
import { readChanges } from '../lib/past.js'
import { h } from '../lib/view.js'
import { filterForm, questionOf } from '../parts/changefilter.js'
import { loss, moved, remark, settingChange, took, when } from '../parts/changes.js'
import { changeLink } from '../parts/links.js'
import { changeState } from '../parts/state.js'
import { table } from '../parts/table.js'
import { timeline } from '../parts/timeline.js'
import { change } from './change.js'

/** @typedef {import('../lib/types.js').Change} Change */

const pageSize = 100

/** @type {number[]} changes to compare; they outlast the page, because each filter opens it anew */
let chosen = []

/** @type {import('../app.js').Open} */
export function history(app, name, query) {
  if (name) return change(app, name, query)
  const question = questionOf(app, query)
  const changes = new Paging(async before => readChanges(question.filter(), pageSize, before), list => list.changes, ({ id }) => id)
  const chart = timeline(app, question)
  return {
    title: 'History',
    polls: true,
    async refresh() {
      chart.refresh()
      await changes.refresh()
    },
    close: chart.close,
    view: () => [
      h('h1', { tabindex: -1 }, 'History'),
      filterForm(app, question),
      chart.view(),
      changes.newest && h('section', { key: 'changes' }, h('h2', null, 'Changes'), list(), missing(changes.newest)),
    ],
  }

  function list() {
    if (!changes.rows.length) return h('p', { role: 'status' }, 'No change is like this.', !question.data && ' Changes of data are left out.')
    return [
      h('p', { class: 'buttons minor' }, comparison()),
      table({
        label: 'Changes', rows: changes.rows, key: ({ id }) => id, group: ({ time }) => day(new Date(time), app.live.now()), columns: [
          { name: 'When', cell: when },
          { name: 'What', cell: what },
          { name: 'Who', minor: true, cell: ({ actor }) => actor },
          { name: 'State', cell: changeState },
          { name: 'Moved', number: true, minor: true, cell: moved },
          { name: 'Took', number: true, minor: true, cell: took },
          { name: 'Compare', minor: true, cell: compared },
        ],
      }),
      changes.next > 0 && h('p', { key: 'older' }, h('button', { onclick: () => app.attempt(() => changes.more()) }, 'Older changes')),
    ]
  }

  /** Says which changes of the period may have been dropped. @param {import('../lib/historytypes.js').ChangeList} list */
  function missing({ complete_since: complete }) {
    if (!complete || Date.parse(question.filter().since ?? '') > Date.parse(complete)) return
    return h('p', { class: 'note' }, `Changes that began until ${clock(new Date(complete), app.live.now())} may be missing: the history has dropped some.`)
  }

  /** What to do to compare two changes. */
  function comparison() {
    const [from, to] = chosen.toSorted((a, b) => a - b)
    if (to) return h('a', { class: 'button', href: `#/history/${from}..${to}` }, `Compare change ${from} with ${to}`)
    return h('span', { class: 'quiet' }, from ? 'Choose another change to compare.' : 'Choose two changes to compare the ring after them.')
  }

  /** @param {Change} change */
  function compared({ id }) {
    const choose = () => {
      chosen = chosen.includes(id) ? chosen.filter(other => other !== id) : [...chosen, id].slice(-2)
      app.update()
    }
    return h('input', { type: 'checkbox', checked: chosen.includes(id), 'aria-label': `Compare change ${id}`, onchange: choose })
  }
}

/** @param {Change} change */
function what(change) {
  return [changeLink(change.id, change.cause), change.lossy && h('small', { class: 'bad' }, loss(change)), change.detail && h('small', null, remark(change)),
    change.settings?.map(setting => h('small', null, settingChange(setting)))]
}
