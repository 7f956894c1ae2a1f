'use strict'
const { createHash } = require('node:crypto')
const fs = require('node:fs/promises')
const { join } = require('node:path')
const { replaceFile } = require('./replacefile')
const { warn } = require('./warnings')

const listedMax = 16 // addresses in a list; a longer one is ignored
const fileSizeMax = 16 << 10 // bytes
const addressPattern = /^([\w.-]{1,254}|\[[\da-f:.]{2,45}\]):\d{1,5}$/i

/** The addresses that the program has given, those that the control plane lists, and which of them get requests. */
class MemberList {
  /** The cluster that has listed the members. */
  cluster = ''
  /** @type {string[]} */
  listed = []
  /** @type {Map<string, boolean>} whether a member of the cluster was found at an address */
  #found = new Map()
  #saving = Promise.resolve()
  #isSaved = true

  /**
   * @param {string[]} given host:port
   * @param {string} [directory] for the list, in the format of a proxy; undefined: it is not saved
   */
  constructor(given, directory) {
    this.given = given
    this.path = directory && join(directory, 'control-members.json')
  }

  /** The value of Stead-Members in a request. */
  get header() { return this.listed.join(',') || 'none' }

  get #all() { return [...new Set([...this.given, ...this.listed])] }

  /** The listed addresses that were given, or where a member was found. */
  get settled() { return this.listed.filter((address) => this.given.includes(address) || this.#found.get(address)) }

  /** The addresses that need a probe. */
  get doubtful() { return this.listed.length ? this.#all.filter((address) => !this.settled.includes(address)) : [] }

  /** The addresses that get requests. There is always one. */
  get inUse() {
    const { settled } = this
    if (!settled.length) return [...new Set(this.given)]
    const present = this.given.filter((address) => this.#found.get(address) !== false)
    return this.#all.filter((address) => settled.includes(address) || present.includes(address))
  }

  /**
   * Records the cluster that was found at an address, '' for none.
   * @param {string} address
   * @param {string} cluster
   */
  record(address, cluster) {
    if (cluster || !this.settled.includes(address)) this.#found.set(address, cluster === this.cluster)
  }

  /**
   * Takes the list from a response of the client's own cluster, and reports whether it is a new one.
   * @param {string} cluster
   * @param {string} header
   */
  learn(cluster, header) {
    const listed = header.split(',')
    if (!isValid(listed)) return false
    const isNew = header !== this.header || cluster !== this.cluster
    this.cluster = cluster
    this.listed = listed
    if (isNew) this.#found = new Map([...this.#found].filter(([address]) => this.#all.includes(address)))
    if (isNew || !this.#isSaved) this.#saving = this.#saving.then(() => this.#save())
    return isNew
  }

  /** Begins with the saved list. Given addresses that it lacks count as absent until they respond. */
  async load() {
    if (!this.path) return
    try {
      if ((await fs.stat(this.path)).size > fileSizeMax) return
      const { cluster, members, checksum } = JSON.parse(await fs.readFile(this.path, 'utf8'))
      if (!isValid(members) || checksum !== this.#checksum(cluster, members)) return
      this.cluster = cluster
      this.listed = members
      for (const address of this.doubtful) this.record(address, '')
    } catch {
      // the next list replaces a file that is missing or damaged
    }
  }

  async #save() {
    if (!this.path) return
    const saved = { cluster: this.cluster, members: this.listed, checksum: this.#checksum(this.cluster, this.listed) }
    try {
      await replaceFile(this.path, Buffer.from(`${JSON.stringify(saved)}\n`))
      this.#isSaved = true
    } catch (error) {
      if (this.#isSaved) warn(`cannot save the members in ${this.path}: ${/** @type {Error} */ (error).message}`)
      this.#isSaved = false
    }
  }

  /**
   * It also covers the given addresses: a program that is given others begins with those.
   * @param {string} cluster
   * @param {string[]} members
   */
  #checksum(cluster, members) {
    return createHash('sha256').update(`${[...this.given].sort().join(',')} ${cluster} ${members.join(',')}`).digest('hex')
  }

  /** Returns when the last list is saved. */
  close() { return this.#saving }
}

/** @param {string[]} listed */
const isValid = (listed) => listed.length <= listedMax && listed.every((address) => addressPattern.test(address))

module.exports = { MemberList }
