// What is around every page: the name of the service, whether all is well, the navigation, and a field to look for a key.

import { clock, duration } from '../lib/format.js'
import { runsPrograms } from '../lib/kinds.js'
import { isStateless, severalServices } from '../lib/services.js'
import { h } from '../lib/view.js'
import { dialog } from './dialog.js'
import { mark } from './mark.js'
import { explain } from './problem.js'
import { verdict } from './verdict.js'

/** @typedef {import('../app.js').App} App */

const links = [
  ['', 'Overview'], ['traffic', 'Traffic'], ['keys', 'Keys'], ['releases', 'Releases'], ['jobs', 'Jobs'], ['nodes', 'Nodes'], ['proxies', 'Proxies'],
  ['ring', 'Ring'], ['moves', 'Moves'], ['alarms', 'Alarms'], ['history', 'History'],
]

/** @param {App} app */
export function frame(app) {
  return [
    h('a', { class: 'skip', href: '#main', onclick: skip }, 'Skip to the page'),
    h('header', null, h('div', { class: 'inner' },
      h('a', { class: 'name', href: '#/' }, 'Stead', service(app)),
      !app.listsServices && [navigation(app), condition(app), !isStateless(app.live) && search()],
    )),
    connection(app),
    h('main', { id: 'main' },
      problem(app),
      view(app),
    ),
    footer(app),
    dialog(app),
  ]
}

/**
 * The page itself. If it fails, the rest of the console still works.
 * @param {App} app
 */
function view(app) {
  try {
    return app.page.view()
  } catch (error) {
    console.error(error)
    return [h('h1', { tabindex: -1 }, app.page.title), h('p', { class: 'note bad' }, `The console cannot show this page: ${error}`)]
  }
}

/** @param {App} app */
function service(app) {
  const name = app.live.overview?.cluster.settings.service
  const isShown = severalServices(app.live).length ? !app.listsServices : name !== 'default'
  return name && isShown && h('span', { class: 'quiet' }, ` ${name}`)
}

/**
 * Whether all is well, on every page but the overview, which begins with it.
 * @param {App} app
 */
function condition(app) {
  if (!app.live.overview || currentPath() === '') return
  const { mood, text } = verdict(app.live)
  return h('a', { class: 'condition', role: 'status', href: '#/' }, mark(mood, text))
}

const currentPath = () => location.hash.replace(/^#?\/?/, '').split(/[/?]/)[0]

/** @param {App} app */
function navigation(app) {
  const lacking = [...runsPrograms(app.live) ? [] : ['releases'], ...isStateless(app.live) ? ['keys', 'jobs', 'alarms'] : []]
  const offered = links.filter(([path]) => !lacking.includes(path))
  const services = severalServices(app.live).length > 0 && h('a', { key: 'services', href: './' }, 'Services')
  return h('nav', { 'aria-label': 'Pages' }, services, offered.map(([path, title]) =>
    h('a', { key: path, href: `#/${path}`, 'aria-current': path === currentPath() ? 'page' : undefined }, title)))
}

function search() {
  return h('form', { role: 'search', onsubmit: find },
    h('input', {
      id: 'search', name: 'key', type: 'search', 'aria-label': 'Where is a key?', placeholder: 'Where is a key?', title: 'Press / to come here',
      'aria-keyshortcuts': '/', autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false',
    }))
}

/** Moves to the search field when someone presses / elsewhere. */
export function listenForKeys() {
  addEventListener('keydown', event => {
    const field = /** @type {HTMLElement} */ (event.target)
    if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey || field.closest('input, textarea, select, dialog')) return
    event.preventDefault()
    document.getElementById('search')?.focus()
  })
}

/** @param {SubmitEvent} event */
function find(event) {
  event.preventDefault()
  const form = /** @type {HTMLFormElement} */ (event.target)
  location.hash = `#/key?key=${encodeURIComponent(String(new FormData(form).get('key')))}`
  form.reset()
}

/** @param {Event} event */
function skip(event) {
  event.preventDefault()
  document.querySelector('h1')?.focus()
}

/**
 * Says that the page is not up to date.
 * @param {App} app
 */
function connection(app) {
  const { live } = app
  if (!live.problem) return
  const age = live.heard && `You see what it was like ${duration((Date.now() - live.heard) / 1000)} ago, at ${clock(new Date(live.heard + live.skew))}. `
  return h('div', { class: 'banner', role: 'alert' }, h('div', { class: 'inner' },
    h('p', null, age, explain(live.problem, live.overview))))
}

/** Why the page lacks something, unless the banner says the same. @param {App} app */
function problem({ problem: cause, live }) {
  return cause && cause.message !== live.problem?.message && h('p', { class: 'note bad', role: 'alert' }, explain(cause, live.overview))
}

/** @param {App} app */
function footer(app) {
  const { overview } = app.live
  return h('footer', null, h('div', { class: 'inner' },
    app.caller && h('span', null, app.caller.authenticated ? `${app.caller.name} (${app.caller.role})` : 'Everyone who reaches this page may make changes'),
    overview && h('span', null, `${overview.cluster.settings.added ? 'Service' : 'Cluster'} ${overview.cluster.cluster.slice(0, 8)}`)))
}
