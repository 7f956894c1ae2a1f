// History: what changed the cluster, newest first. Two changes can be compared.

import { get } from '../lib/api.js'
import { day, isoDate } from '../lib/format.js'
import { h } from '../lib/view.js'
import { loss, moved, remark, took, when } from '../parts/changes.js'
import { choice, field } from '../parts/fields.js'
import { changeLink } from '../parts/links.js'
import { changeState } from '../parts/state.js'
import { table } from '../parts/table.js'
import { change } from './change.js'

/** @typedef {import('../lib/types.js').Change} Change */

const pageSize = 100
const pageSizeMax = 1000 // the control plane keeps about as many changes
const actors = [['', 'anyone'], ['people', 'people']]
const automatic = /^(system|node .*)$/

/** @type {import('../app.js').Open} */
export function history(app, name, query) {
  if (name) return change(app, name, query)
  /** @type {Change[] | null} */
  let newest = null
  /** @type {Change[]} pages that were read further down */
  let older = []
  let next = 0
  let match = ''
  let date = ''
  let people = ''
  /** @type {number[]} changes to compare */
  let chosen = []
  return {
    title: 'History',
    async refresh() {
      const list = await get('ring/changes', { limit: pageSize })
      newest = list.changes
      if (!older.length) next = list.next ?? 0
    },
    view: () => [
      h('h1', { tabindex: -1 }, 'History'),
      newest && [
        h('div', { key: 'history filter', class: 'filter' },
          field('Only changes with', match, text => select({ match: text }), { placeholder: 'node, name or cause' }),
          choice('by', people, actors, by => select({ people: by })),
          field('on', date, text => select({ date: text }), { type: 'date', max: isoDate(app.live.now()) }),
          comparison()),
        list(),
      ],
    ],
  }

  function list() {
    const all = [...newest ?? [], ...older.filter(({ id }) => id < (newest?.at(-1)?.id ?? Infinity))]
    const shown = all.filter(change => selects(change))
    return [
      shown.length > 0 ? table({
        label: 'Changes', rows: shown, key: ({ id }) => id, group: ({ time }) => day(new Date(time), app.live.now()), columns: [
          { name: 'When', cell: when },
          { name: 'What', cell: what },
          { name: 'Who', minor: true, cell: ({ actor }) => actor },
          { name: 'State', cell: changeState },
          { name: 'Moved', number: true, minor: true, cell: moved },
          { name: 'Took', number: true, minor: true, cell: took },
          { name: 'Compare', minor: true, cell: compared },
        ],
      }) : h('p', null, next ? 'Reading older changes …' : all.length ? 'No change is like this.' : 'Nothing has changed yet.'),
      next > 0 ? h('p', null, h('button', { onclick: () => more(pageSize) }, 'Older changes'))
        : (all.at(-1)?.id ?? 1) > 1 && h('p', { class: 'quiet' }, 'Older changes are no longer kept.'),
    ]
  }

  /** @param {Change} change */
  function selects(change) {
    const text = `${change.cause} ${change.actor} ${change.detail ?? ''}`.toLowerCase()
    return text.includes(match.trim().toLowerCase()) && (!people || !automatic.test(change.actor)) && (!date || isoDate(new Date(change.time)) === date)
  }

  /** @param {{ match?: string, date?: string, people?: string }} wanted */
  function select(wanted) {
    ({ match, date, people } = { match, date, people, ...wanted })
    app.update()
    if (next) more(pageSizeMax) // the change may be an old one
  }

  /** What to do to compare two changes. */
  function comparison() {
    const [from, to] = chosen.toSorted((a, b) => a - b)
    if (to) return h('a', { class: 'button', href: `#/history/${from}..${to}` }, `Compare change ${from} with ${to}`)
    return h('span', { class: 'quiet minor' }, from ? 'Choose another change to compare.' : 'Choose two changes to compare the ring after them.')
  }

  /** @param {Change} change */
  function compared({ id }) {
    const choose = () => {
      chosen = chosen.includes(id) ? chosen.filter(other => other !== id) : [...chosen, id].slice(-2)
      app.update()
    }
    return h('input', { type: 'checkbox', checked: chosen.includes(id), 'aria-label': `Compare change ${id}`, onchange: choose })
  }

  /** @param {number} limit */
  async function more(limit) {
    const before = next
    const list = await app.attempt(() => get('ring/changes', { limit, before }))
    if (!list || before !== next) return
    older = [...older, ...list.changes]
    next = list.next ?? 0
    app.update()
  }
}

/** @param {Change} change */
function what(change) {
  return [changeLink(change.id, change.cause), change.lossy && h('small', { class: 'bad' }, loss(change)), change.detail && h('small', null, remark(change))]
}
