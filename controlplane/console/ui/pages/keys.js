// Keys: those that have state, in pages. What `stead keys` shows. Every node reads all its keys for a page, so it is read only on request.

import { ask } from '../lib/api.js'
import { clock, count, counted, size } from '../lib/format.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { erasures } from '../parts/erasures.js'
import { field } from '../parts/fields.js'
import { keyLink, nodeLink } from '../parts/links.js'
import { onlyOperators, problemNote } from '../parts/problem.js'
import { Order, table } from '../parts/table.js'

/** @typedef {import('../lib/keytypes.js').KeyPage} KeyPage */

const pageSize = 50
/** The search begins after this long without a keystroke, in ms. */
const typingPause = 400

/** The API's orders, by column. @type {Record<string, string>} */
const sorts = { Key: 'key', Size: 'bytes', Requests: 'requests', 'Last write': 'written' }

/** The order in which the API lists keys. It cannot be reversed. */
class ListedOrder extends Order {
  /** @param {string} column */
  choose(column) { this.column = column }

  /** @template Row @param {Row[]} rows */
  sort(rows) { return rows }
}

/** @type {import('../app.js').Open} */
export function keys(app, _, query) {
  let prefix = query.get('prefix') ?? ''
  let after = query.get('after') ?? ''
  const order = new ListedOrder(Object.keys(sorts).find(column => sorts[column] === query.get('sort')) ?? 'Size')
  /** @type {Reading<KeyPage & { prefix: string, time: Date }>} */
  const list = new Reading(() => app.update())
  const pending = erasures(app)
  /** @type {ReturnType<typeof setTimeout> | undefined} runs while someone types */
  let typing
  const isOutdated = () => list.busy || typing !== undefined
  return {
    title: 'Keys',
    polls: true, // only the erasures
    async refresh() {
      if (app.operator && list.untouched) read()
      await pending.refresh()
    },
    close() { clearTimeout(typing); list.stop() },
    view: () => [
      h('h1', { tabindex: -1 }, 'Keys'),
      h('div', null, pending.view()),
      !app.operator ? onlyOperators(app, 'keys') : [
        h('form', { key: 'keys filter', class: 'filter', onsubmit: (/** @type {SubmitEvent} */ event) => { event.preventDefault(); read() } },
          field('Only those that begin with', prefix, typed, { autocapitalize: 'off' }),
          h('button', null, 'Read again')),
        h('p', { role: 'status' }, isOutdated() ? 'Asking the nodes …' : list.value && summary(list.value)),
        h('div', null, !isOutdated() && problemNote(app, list.problem), list.value?.missing?.map(missing)),
        list.value && list.value.keys.length > 0 && h('div', { 'aria-busy': String(isOutdated()) }, keyTable(list.value)),
        !isOutdated() && h('p', { class: 'buttons pager' },
          after && h('a', { href: address('') }, 'First ones'), list.value?.next && h('a', { href: address(list.value.next) }, 'Next ones')),
      ],
    ],
  }

  /** @param {string} cursor */
  function address(cursor) {
    return `#/keys?${new URLSearchParams(Object.entries({ prefix, sort: sorts[order.column], after: cursor }).filter(([, value]) => value))}`
  }

  /** @param {string} text */
  function typed(text) {
    [prefix, after] = [text, '']
    clearTimeout(typing)
    typing = setTimeout(read, typingPause)
    app.update()
  }

  function read() {
    clearTimeout(typing)
    typing = undefined
    history.replaceState(null, '', address(after))
    const asked = { prefix, sort: sorts[order.column], after, limit: pageSize }
    list.start(async signal => ({ ...await ask('keys', asked, signal), prefix: asked.prefix, time: app.live.now() }))
  }

  /** @param {NonNullable<typeof list.value>} page */
  function summary({ keys, total, missing, prefix, time }) {
    if (!keys.length && missing) return 'The slots that could be asked have no such key.'
    if (!keys.length) return after ? 'There are no more keys.' : prefix ? 'No key begins with this.' : 'No key has state.'
    return [total && `${missing ? 'At least ' : ''}${counted(total.keys, 'key')} with ${size(total.bytes)}. `,
      h('span', { class: 'quiet' }, `Read at ${clock(time, app.live.now())}; requests are those of the last 10 minutes.`)]
  }

  /** @param {KeyPage} page */
  function keyTable({ keys }) {
    return table({
      label: 'Keys', rows: keys, key: ({ key }) => key, order, ordered: () => { after = ''; read() }, columns: [
        { name: 'Key', by: ({ key }) => key, cell: ({ key }) => h('div', { class: 'word' }, keyLink(key)) },
        { name: 'Size', number: true, by: ({ bytes }) => bytes, cell: ({ bytes }) => size(bytes) },
        { name: 'Requests', number: true, by: ({ requests }) => requests, cell: ({ requests }) => count(requests) },
        { name: 'Last write', number: true, minor: true, by: ({ written = '' }) => written, cell: ({ written }) => written ? clock(new Date(written), app.live.now()) : '–' },
        { name: 'Node', minor: true, cell: ({ node }) => h('div', { class: 'word' }, nodeLink(node)) },
      ],
    })
  }
}

/** @param {import('../lib/keytypes.js').MissingSlots} missing */
const missing = ({ slots, node, reason }) => h('p', { class: 'note warn', role: 'alert' },
  `Keys may be missing: ${counted(slots.length, 'slot')}`, node && [' of ', nodeLink(node)], ` could not be asked (${reason}).`)
