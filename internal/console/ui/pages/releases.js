// Releases: how many keys run each, and how far each program's rollout is. What `stead programs` shows.

import { ask, get } from '../lib/api.js'
import { clock, count, percent } from '../lib/format.js'
import { Reading } from '../lib/reading.js'
import { h } from '../lib/view.js'
import { command } from '../parts/command.js'
import { mark } from '../parts/mark.js'
import { missingSlots, onlyOperators, problemNote } from '../parts/problem.js'
import { failedStarts, releaseState, rollout } from '../parts/rollout.js'
import { table } from '../parts/table.js'
import { userText } from '../parts/usertext.js'

/** @typedef {import('../lib/keytypes.js').Program} Program */
/** @typedef {import('../lib/keytypes.js').Release} Release */
/** @typedef {import('../lib/keytypes.js').ReleaseCount} ReleaseCount */

/** For a count, every node reads all its keys. So the page then pauses this many times as long as the count took. */
const pauseFactor = 5
/** The longest such pause, in ms. */
const pauseMax = 30_000
/** A program's table has its newest releases, and the older ones that keys run. */
const newestShown = 10

/** @type {import('../app.js').Open} */
export function releases(app) {
  /** @type {Program[] | null} */
  let programs = null
  /** @type {Reading<import('../lib/keytypes.js').ReleaseCounts & { time: Date }>} */
  const census = new Reading(() => app.update())
  let nextCount = 0
  let isOpen = true
  return {
    title: 'Releases',
    polls: true,
    async refresh() {
      if (!app.operator) return
      programs = (await get('programs')).programs ?? []
      if (isOpen && programs?.length && Date.now() >= nextCount) census.renew(countKeys)
    },
    close() { isOpen = false; census.stop() },
    view: () => [h('h1', { tabindex: -1 }, 'Releases'), app.operator ? programs && describe(programs) : onlyOperators(app, 'releases and their keys')],
  }

  /** @param {AbortSignal} signal */
  async function countKeys(signal) {
    const began = Date.now()
    try {
      return { ...await ask('keys/releases', {}, signal), time: app.live.now() }
    } finally {
      nextCount = Date.now() + Math.min(pauseFactor * (Date.now() - began), pauseMax)
    }
  }

  /** @param {Program[]} programs */
  function describe(programs) {
    if (!programs.length) return h('p', null, 'No program is deployed. To deploy one: ', command('stead deploy NAME --dir DIR -- COMMAND'))
    const { value, problem } = census
    return [
      h('p', { class: 'quiet' }, value
        ? `Counted at ${clock(value.time, app.live.now())}; requests are those since the nodes have started.` : !problem && 'Asking the nodes …'),
      h('div', null, problemNote(app, problem), value?.missing?.map(missingSlots)),
      programs.map(program => programSection(program, value?.releases.filter(one => one.program === program.name) ?? [])),
    ]
  }

  /**
   * @param {Program} program
   * @param {ReleaseCount[]} counts  of this program; none while they are not known
   */
  function programSection(program, counts) {
    const isInUse = (/** @type {Release} */ { number }) => counts.some(({ release, keys, due }) => release === number && keys + due > 0)
    const rows = program.releases.toReversed().filter((release, i) => i < newestShown || isInUse(release))
    const unused = program.releases.length - rows.length
    const unstarted = counts.find(({ release }) => release === 0)?.keys
    const isWhole = !census.value?.missing
    return h('section', { key: program.name },
      h('h2', null, program.name, program.default && h('small', null, 'the program of new keys')),
      h('div', null, isWhole && rollout(program, counts)),
      releaseTable(program, rows, counts),
      unstarted && h('p', { class: 'quiet' }, `Keys that have run no release yet: ${count(unstarted)}.`),
      unused > 0 && h('p', { class: 'quiet' }, `Older releases: ${count(unused)}. To list them: `, command('stead programs')),
      failedStarts(counts, app.live.now()))
  }

  /**
   * @param {Program} program
   * @param {Release[]} rows
   * @param {ReleaseCount[]} counts
   */
  function releaseTable(program, rows, counts) {
    const figure = (/** @type {(of: ReleaseCount) => import('../lib/view.js').Content} */ write) => (/** @type {Release} */ { number }) => {
      const found = counts.find(({ release }) => release === number)
      return found ? write(found) : '–'
    }
    return table({
      label: `Releases of ${program.name}`, rows, key: ({ number }) => number, columns: [
        { name: 'Release', cell: release => [h('div', { class: 'word' }, release.number), h('small', null, userText(about(release)))] },
        { name: 'Status', cell: release => releaseState(program, release) },
        { name: 'Keys', number: true, cell: figure(({ keys, pinned }) => [count(keys), pinned && h('small', null, `${count(pinned)} fixed`)]) },
        { name: 'Due', number: true, minor: true, cell: figure(({ due }) => count(due)) },
        { name: 'Failed', number: true, minor: true, cell: figure(({ failed }) => failed ? mark('bad', count(failed)) : '0') },
        { name: 'Requests', number: true, minor: true, cell: figure(({ requests }) => count(requests)) },
        { name: 'Errors', number: true, minor: true, cell: figure(({ requests, errors }) => percent(errors, requests)) },
        { name: 'Deployed', number: true, minor: true, cell: ({ created }) => clock(new Date(created), app.live.now()) },
      ],
    })
  }
}

/** The command is left out, because it may have a password. @param {Release} release */
const about = ({ message, image }) => [image?.name, message].filter(Boolean).join(': ')
