// Where a key lives, or to which node a request goes, and why.

import { get, send } from '../lib/api.js'
import { keyOf, keyQuery } from '../lib/keys.js'
import { chosenService, serviceAddress } from '../lib/services.js'
import { h } from '../lib/view.js'
import { facts } from '../parts/facts.js'
import { keyForm } from '../parts/keyform.js'
import { keyHint } from '../parts/keyhint.js'
import { keyMoves } from '../parts/keymoves.js'
import { listed, nodeLink, slotLink } from '../parts/links.js'
import { mark } from '../parts/mark.js'
import { keyName } from '../parts/usertext.js'
import { pastKey } from './pastkey.js'

/** @typedef {{ id: string, address: string, public_address?: string, status: string }} Replica */
/** @typedef {import('../lib/historytypes.js').KeyHint} KeyHint */
/** @typedef {{ key?: string, key_hex: string, group?: string, hash: string, slot: number, epoch: number, replicas: Replica[], hint?: KeyHint }} Location */
/** @typedef {Location & { rule: string, why: string, service?: string }} Explanation */

const processName = /^[A-Za-z0-9][\w.-]{0,63}$/

/** @type {import('../app.js').Open} */
export function key(app, name, query) {
  if (query.get('at') && keyOf(query)) return pastKey(app, name, query)
  const asked = query.get('key') ?? ''
  const hex = query.get('key_hex') ?? ''
  const [target, method, headers, body] = ['target', 'method', 'headers', 'body'].map(name => query.get(name) ?? '')
  /** @type {Location | Explanation | null} */
  let found = null
  /** @type {ReturnType<typeof keyMoves> | undefined} */
  let moves
  let isNode = false
  return {
    title: asked ? `Where is ${asked}?` : 'Where is a key?',
    async refresh() {
      if (target) found = await send('ring/explain', { target, method, headers: lines(headers), body })
      else if (asked || hex) found = await get('ring/locate', { key: asked, key_hex: hex })
      if (found?.key_hex && !otherService(found)) moves ??= keyMoves(app, keyAt(found))
      moves?.refresh()
      isNode = isNode || processName.test(asked) && await get(`nodes/${asked}`).then(() => true, () => false)
    },
    view: () => [
      h('h1', { tabindex: -1 }, 'Where is a key?'),
      keyForm(app, query),
      !asked && !hex && !target && about(),
      h('details', { open: Boolean(target) }, h('summary', null, 'Or find the node of a request'), requestForm(query)),
      isNode && h('p', { class: 'note' }, 'There is also a node with this name: ', nodeLink(asked), '.'),
      keyHint(found?.hint),
      found && answer(found),
      moves?.view(),
    ],
  }

  /** The service that the routes choose for a request, unless it is that of the page. @param {Location | Explanation} location */
  function otherService(location) {
    return 'service' in location && location.service !== chosenService() && location.service
  }

  function about() {
    const rules = app.live.overview?.cluster.settings.keys ?? []
    return h('p', null, 'The key of a request is the tenant, user or object that it is about. All requests with the same key go to the same node. ',
      rules.length > 0 && ['Here, requests have it in ', listed(rules.map(rule => h('code', null, rule))), '.'])
  }

  /** @param {Location | Explanation} location */
  function answer(location) {
    const other = otherService(location)
    if (other) {
      const link = h('a', { href: serviceAddress(other, window.location.hash) }, other)
      return h('p', { class: 'lead', role: 'status' }, 'The request goes to the service ', link, '.')
    }
    if (!location.key_hex) return h('p', { class: 'lead', role: 'status' }, 'The request has no key: ', /** @type {Explanation} */ (location).why, '.')
    const encoded = keyAt(location)
    const [primary, ...copies] = location.replicas
    const wanted = app.live.overview?.cluster.copies ?? 0
    return h('section', null,
      h('p', { class: 'lead', role: 'status' }, h('b', null, keyName(encoded)),
        location.group && location.group !== location.key && [', in ', h('b', null, location.group), ','],
        primary ? [' is on ', nodeLink(primary.id), '. ', state(primary)] : [' has no node now. ', mark('bad', 'requests fail')]),
      facts([
        ['Rule', 'rule' in location && h('code', null, location.rule)],
        ['Address', primary?.address],
        ['Public address', primary?.public_address],
        ['Copies', copies.length > 0 && listed(copies.map(copy => [nodeLink(copy.id), copy.status === 'down' && ' (down)']))],
        ['Copies', primary && !copies.length && wanted > 1 && mark('warn', 'none in sync now')],
        ['Why', why(location)],
      ]),
      app.operator && h('p', null, h('a', { href: `#/keys/show?${keyQuery(location.group ?? encoded)}` },
        location.group ? 'The size, traffic and limits of the group' : 'Its size, traffic and limits')))
  }

  /** @param {Location} location */
  function why({ group, hash, slot, epoch, replicas: [primary] }) {
    const bits = app.live.overview?.cluster.settings.slot_bits
    const byHash = [`The hash of the key is ${hash}. `, bits ? `Its first ${bits} bits are the number of the slot: ` : 'It belongs to slot ']
    return [group ? `The hash of the key selects ${group}, which has slot ` : byHash,
      slotLink(slot), '. ', primary && `${primary.id} has served this slot since epoch ${epoch}.`]
  }
}

/** The key of a location, as the API has keys elsewhere. @param {Location} location */
const keyAt = ({ key_hex }) => keyOf(new URLSearchParams({ key_hex }))

/** @param {string} text */
const lines = text => text.split('\n').map(line => line.trim()).filter(Boolean)

/** @param {Replica} replica */
function state({ status }) {
  if (status === 'down') return mark('bad', 'This node is down: requests for the key wait or fail.')
  return mark(status === 'up' ? 'good' : 'warn', status)
}

/**
 * @param {string} name
 * @param {string | null} value
 */
const field = (name, value) => h('input', { name, value, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' })

/**
 * @param {string} name
 * @param {string | null} value
 * @param {string} [placeholder]
 */
const area = (name, value, placeholder) => h('textarea', { name, value, placeholder, rows: 3, spellcheck: 'false' })

/** @param {URLSearchParams} query */
function requestForm(query) {
  return h('form', { class: 'request', onsubmit: look },
    h('label', null, 'Method', field('method', query.get('method') ?? 'GET')),
    h('label', null, 'Path or URL', field('target', query.get('target'))),
    h('label', null, 'Headers, one per line', area('headers', query.get('headers'), 'X-Shard-Key: acme')),
    h('label', null, 'Body', area('body', query.get('body'))),
    h('button', null, 'Find its node'))
}

/**
 * Puts the fields into the address, so that the answer can be linked to.
 * @param {SubmitEvent} event
 */
function look(event) {
  event.preventDefault()
  const fields = [...new FormData(/** @type {HTMLFormElement} */ (event.target))].map(([name, value]) => [name, String(value)]).filter(([, value]) => value)
  location.hash = `#/key?${new URLSearchParams(fields)}`
}
