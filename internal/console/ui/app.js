// Starts the console: the frame around the pages, and which page is shown for which address.

import { get, Problem } from './lib/api.js'
import { withoutControls } from './lib/escapes.js'
import { decode } from './lib/format.js'
import { Live } from './lib/live.js'
import { chosenService, serviceAddress, severalServices } from './lib/services.js'
import { h, render } from './lib/view.js'
import { dismiss } from './parts/dialog.js'
import { frame, listenForKeys } from './parts/frame.js'
import { alarms } from './pages/alarms.js'
import { history } from './pages/history.js'
import { job } from './pages/job.js'
import { jobs } from './pages/jobs.js'
import { key } from './pages/key.js'
import { keyDetail } from './pages/keydetail.js'
import { keys } from './pages/keys.js'
import { member } from './pages/member.js'
import { moves } from './pages/moves.js'
import { node } from './pages/node.js'
import { nodes } from './pages/nodes.js'
import { overview } from './pages/overview.js'
import { proxies } from './pages/proxies.js'
import { proxy } from './pages/proxy.js'
import { releases } from './pages/releases.js'
import { ring } from './pages/ring.js'
import { services } from './pages/services.js'
import { traffic } from './pages/traffic.js'

/**
 * @typedef {object} Page
 * @property {string} title
 * @property {() => import('./lib/view.js').Content} view
 * @property {() => Promise<void>} [refresh]  reads what the page shows besides app.live; called again while the page is open
 * @property {boolean} [polls]  what it shows can change without news of the cluster
 * @property {() => void} [close]  ends what the page still waits for
 *
 * @typedef {(app: App, name: string, query: URLSearchParams) => Page} Open
 */

/** Pages by the first part of the address after #/. With a slash, another part follows: a name. @type {Record<string, Open>} */
const pages = {
  '': overview, traffic, nodes, 'nodes/': node, proxies, 'proxies/': proxy, 'members/': member, ring, key, history, 'history/': history, moves, alarms,
  keys, 'keys/': keyDetail, releases, jobs, 'jobs/': job,
}

/** A page reads its own data again at most this often, in ms. */
const refreshInterval = 2000

export class App {
  /** @type {{ name: string, role: string, authenticated: boolean, may_change: boolean } | null} who looks at the page */
  caller = null
  /** @type {Problem | null} why the page's own data is missing or old */
  problem = null
  #refreshed = 0
  /** @type {ReturnType<typeof setTimeout> | undefined} runs until the page reads its data again */
  #next
  #drawing = false
  /** Whether the page is the list of services, and so belongs to none of them. */
  listsServices = false

  constructor() {
    this.live = new Live(() => this.#changed())
    this.page = this.#open()
    addEventListener('hashchange', () => this.#show())
    // Chromium sends no hashchange if Back also changes the query, as it does on the way to the list of services.
    addEventListener('popstate', () => { if (this.listsServices !== this.#settleService()) this.#show() })
    addEventListener('resize', () => this.update())
    listenForKeys()
    this.#identify()
    this.#show()
  }

  /** Whether to offer buttons that change something. */
  get operator() { return this.caller?.may_change === true }

  /** Draws the page after what it shows has changed. */
  update() {
    if (this.#drawing) return
    this.#drawing = true
    queueMicrotask(() => {
      this.#drawing = false
      document.title = withoutControls([this.page.title, chosenService(), 'Stead'].filter(Boolean).join(' – '))
      render(document.body, frame(this))
    })
  }

  /** Reads the page's own data, and draws it. */
  async refresh() {
    this.#refreshed = Date.now()
    await this.attempt(async () => this.page.refresh?.())
    if (this.page.polls && !document.hidden) this.#refreshLater()
  }

  /**
   * Reads something for the page, and draws it. If that fails, the page says why.
   * @template T
   * @param {() => Promise<T>} read
   * @returns {Promise<T | undefined>}
   */
  async attempt(read) {
    const page = this.page
    /** @type {Problem | null} */
    let problem = null
    const result = await read().catch(error => {
      if (!(error instanceof Problem)) throw error
      problem = error
      return undefined
    })
    if (page !== this.page) return
    this.problem = problem
    this.update()
    return result
  }

  /**
   * Goes to another address of the same page. Unlike a link, this leaves the focus where it is.
   * @param {string} address
   */
  revise(address) {
    if (address !== location.hash) window.history.pushState(null, '', address)
    this.#replacePage()
  }

  #changed() {
    if (!this.caller) this.#identify()
    if (this.listsServices !== this.#settleService()) this.#replacePage()
    this.update()
    this.#refreshLater()
  }

  #refreshLater() {
    if (this.#next) return
    this.#next = setTimeout(() => {
      this.#next = undefined
      this.refresh()
    }, this.#refreshed + refreshInterval - Date.now())
  }

  /** Reports whether the address is that of the list of services. If it is another one without a service, it gets the first one's name. */
  #settleService() {
    const [first] = severalServices(this.live)
    if (!first || chosenService()) return false
    if (pageAddress() === '') return true
    window.history.replaceState(null, '', serviceAddress(first, location.hash))
    return false
  }

  #open() {
    this.listsServices = this.#settleService()
    if (this.listsServices) return services(this, '', new URLSearchParams())
    const [path, query] = pageAddress().split('?')
    const [first, ...rest] = path.split('/')
    const name = decode(rest.join('/'))
    const open = pages[name ? `${first}/` : first] ?? lost
    return open(this, name, new URLSearchParams(query))
  }

  #show() {
    dismiss()
    this.#replacePage()
    scrollTo(0, 0)
    queueMicrotask(() => document.querySelector('h1')?.focus()) // so that a screen reader begins here
  }

  #replacePage() {
    this.page.close?.()
    this.page = this.#open()
    this.problem = null
    this.update()
    this.refresh()
  }

  async #identify() {
    this.caller = await get('whoami').catch(() => null)
    if (this.operator) this.refresh() // pages show more to operators
    this.update()
  }
}

const pageAddress = () => location.hash.replace(/^#?\/?/, '')

/** @type {Open} */
function lost() {
  return { title: 'No such page', view: () => [h('h1', { tabindex: -1 }, 'No such page'), h('p', null, h('a', { href: '#/' }, 'Go to the overview'))] }
}

new App()
