// The filter of the page History. It lives in the address, with the names of the flags of `stead ring history`.

import { apiTime, boundOf, endOf, typed } from '../lib/moments.js'
import { changeKinds } from '../lib/past.js'
import { h } from '../lib/view.js'
import { formField } from './fields.js'

/** @typedef {ReturnType<typeof questionOf>} Question */

const periods = [['1h', '1 hour'], ['24h', '24 hours'], ['7d', '7 days'], ['30d', '30 days'], ['', 'All time']]

/**
 * @param {import('../app.js').App} app
 * @param {URLSearchParams} query
 */
export function questionOf(app, query) {
  const [node, kind, by, since, until] = ['node', 'kind', 'by', 'since', 'until'].map(name => query.get(name) ?? '')
  const [people, data] = ['people', 'data'].map(name => query.get(name) === 'true')
  return {
    node, kind, by, since, until, people, data,
    /** Whether the filter leaves out more than the changes of data. */
    isNarrow: Boolean(node || kind || by || since || until || people),
    /** @returns {import('../lib/historytypes.js').ChangeFilter} */
    filter: () => ({ node, kind, actor: by, since: apiTime(since, app.live.now()), until: apiTime(until, app.live.now()), people, no_data: !data }),
    /** The address of this question with other values. @param {Record<string, string>} others */
    address: others => addressOf({ ...Object.fromEntries(query), ...others }),
  }
}

/** @param {Record<string, string>} values */
function addressOf(values) {
  const query = String(new URLSearchParams(Object.entries(values).filter(([, value]) => value)))
  return query ? `#/history?${query}` : '#/history'
}

/**
 * @param {import('../app.js').App} app
 * @param {Question} question
 */
export function filterForm(app, question) {
  const { node, kind, by, since, until, people, data } = question
  /**
   * Applies all that the form shows, also what was typed and not submitted.
   * @param {HTMLFormElement} form
   */
  const apply = form => {
    const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value).trim()]))
    const now = app.live.now()
    app.revise(addressOf({ ...values, kind: values.kind.replaceAll(' ', ''), since: boundOf(values.since, now), until: endOf(values.until, now) }))
  }
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault()
    apply(/** @type {HTMLFormElement} */ (event.target))
  }
  const period = (/** @type {string[]} */ [age, text]) => {
    const choose = (/** @type {Event} */ event) => {
      const form = /** @type {HTMLFormElement} */ (/** @type {HTMLButtonElement} */ (event.target).form)
      form.since.value = age // the page sets a field only when its value changes, so a typed time would stay
      form.until.value = ''
      apply(form)
    }
    return h('button', { type: 'button', 'aria-pressed': String(age === since && !until), onclick: choose }, text)
  }
  return h('form', { key: 'history filter', class: 'question', onsubmit: submit },
    h('div', { class: 'terms' },
      formField('Node', 'node', node),
      formField('Kind', 'kind', kind, { list: 'kinds' }),
      formField('By', 'by', by),
      formField('Since', 'since', typed(since), { placeholder: '2h, 7d, 2027-01-02' }),
      formField('Until', 'until', typed(until), { placeholder: 'now' }),
      h('button', null, 'Filter')),
    h('datalist', { id: 'kinds' }, changeKinds.map(value => h('option', { value }))),
    h('div', { class: 'filter' },
      h('div', { class: 'buttons', role: 'group', 'aria-label': 'Period' }, periods.map(period)),
      toggle('Show changes of data', 'data', data),
      toggle('Only by people', 'people', people),
      question.isNarrow && h('a', { href: addressOf({ data: data ? 'true' : '' }) }, 'Remove the filter')))
}

/**
 * @param {string} label
 * @param {string} name
 * @param {boolean} checked
 */
function toggle(label, name, checked) {
  const onchange = (/** @type {Event} */ event) => /** @type {HTMLInputElement} */ (event.target).form?.requestSubmit()
  return h('label', null, h('input', { type: 'checkbox', name, value: 'true', checked, onchange }), ` ${label}`)
}
