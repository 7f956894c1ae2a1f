'use strict'
// The certificates of a program, and the identities of the processes that it connects to.
const { readFileSync, statSync } = require('node:fs')
const tls = require('node:tls')
const { warn } = require('./warnings')

/** @typedef {string | Buffer} PEM the content of a PEM file, or its name */
/** @typedef {import('./ring').Settings} Settings */

const checkInterval = 1000 // ms between two looks whether the files have changed

/** The CA of a cluster, and the program's own certificate. Files can be replaced at any time: new connections use the new ones. */
class Credentials {
  #checked = 0
  #files = ''

  /**
   * @param {{ca?: PEM, cert?: PEM, key?: PEM}} sources
   * @param {() => Settings | undefined} settings returns those of the service whose nodes the program connects to
   */
  constructor(sources, settings) {
    this.settings = settings
    this.sources = sources
    this.#files = this.#state()
    this.context = this.#read()
  }

  /**
   * Connects to a process with a role. The certificate has its identity, not its address.
   * @param {tls.ConnectionOptions} options
   * @param {string} role
   */
  connect(options, role) {
    this.#refresh()
    const checkServerIdentity = (/** @type {string} */ _host, /** @type {tls.PeerCertificate} */ { subject }) =>
      checkRole(subject, role) ?? (role === 'node' ? checkService(subject, this.settings()) : undefined)
    return tls.connect({ ...options, secureContext: this.context, servername: '', rejectUnauthorized: true, checkServerIdentity })
  }

  #read() {
    const [ca, cert, key] = [this.sources.ca, this.sources.cert, this.sources.key].map((pem) => isFile(pem) ? readFileSync(pem) : pem)
    return tls.createSecureContext({ ca, cert, key, minVersion: 'TLSv1.3' })
  }

  /** Returns when the files were changed. */
  #state() {
    return Object.values(this.sources).filter(isFile).map((name) => statSync(name).mtimeMs).join()
  }

  /** Reads the files again if they have changed. */
  #refresh() {
    if (performance.now() - this.#checked < checkInterval) return
    this.#checked = performance.now()
    try {
      const files = this.#state()
      if (files === this.#files) return
      this.context = this.#read()
      this.#files = files
    } catch (error) {
      warn(`the new TLS files are invalid, the previous ones stay in use: ${/** @type {Error} */ (error).message}`)
    }
  }
}

/**
 * @param {PEM | undefined} pem
 * @returns {pem is string}
 */
const isFile = (pem) => typeof pem === 'string' && !pem.includes('-----BEGIN')

/**
 * Returns an error unless the subject of a certificate has only this role.
 * @param {tls.Certificate} subject
 * @param {string} role
 */
function checkRole(subject, role) {
  const roles = [subject.O].flat().filter((organization) => organization?.startsWith('stead-'))
  if (roles.length === 1 && roles[0] === `stead-${role}` && subject.CN) return undefined
  return new Error(`the certificate has another identity: ${roles.join(' ') || 'no role'} ${subject.CN} instead of stead-${role}`)
}

/**
 * Returns an error unless the certificate of a node holds for a service. One that names no service holds for the first.
 * @param {tls.Certificate} subject
 * @param {Settings | undefined} settings
 */
function checkService(subject, settings) {
  const units = [subject.OU].flat().filter((unit) => unit?.startsWith('stead-service-'))
  const holds = units.length ? units.join() === `stead-service-${settings?.service}` : !settings?.added
  return holds ? undefined : new Error(`the certificate of node ${subject.CN} is not for the service ${settings?.service}`)
}

module.exports = { Credentials }
