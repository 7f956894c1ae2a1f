'use strict'
const http = require('node:http')
const https = require('node:https')
const { isIP } = require('node:net')
const { lookup } = require('./names')
const { Sending } = require('./sending')

/** @typedef {InstanceType<typeof import('./credentials').Credentials>} Credentials */
/** @typedef {import('./sending').Message} Message */

const idleMax = 4000 // ms; Node.js and uvicorn close idle connections after 5 s
const idleConnectionsMax = 256 // to one address
const headMax = 256 << 10 // bytes

/** Connections to processes with one role, or to any server with HTTP or HTTPS. */
class Connections {
  /** @type {WeakMap<import('node:stream').Duplex, number>} when a connection became idle */
  #idleSince = new WeakMap()
  /** @type {Connections | undefined} for nodes whose addresses say that they have no TLS, if the others have */
  #plain

  /**
   * @param {string} [role] of the processes
   * @param {Credentials} [credentials] undefined: connections are unencrypted
   * @param {boolean} [isHTTPS] servers have a certificate for their name
   */
  constructor(role = '', credentials, isHTTPS = false) {
    const options = { keepAlive: true, maxFreeSockets: idleConnectionsMax, timeout: idleMax, lookup, autoSelectFamily: true }
    this.isClosed = false
    this.isEncrypted = isHTTPS || Boolean(credentials)
    this.agent = isHTTPS ? new https.Agent(options) : new http.Agent(options)
    if (credentials) this.agent.createConnection = (/** @type {any} */ target) => credentials.connect(target, role)
    this.#plain = credentials && new Connections(role)
    const { keepSocketAlive } = this.agent
    this.agent.keepSocketAlive = (socket) => {
      this.#idleSince.set(socket, performance.now())
      return keepSocketAlive.call(this.agent, socket)
    }
  }

  /** Closes idle connections, and others when their request has ended. */
  close() {
    this.isClosed = true
    this.#plain?.close()
    this.agent.keepSocketAlive = () => false
    for (const sockets of Object.values(this.agent.freeSockets)) for (const socket of sockets ?? []) socket.destroy()
  }

  /**
   * The timer of an idle connection is late if the program was busy. The server may have closed the connection by then.
   * @param {ReturnType<typeof splitAddress>} target
   */
  #closeStale(target) {
    const idle = this.agent.freeSockets[this.agent.getName(target)] ?? []
    const last = idle.at(-1)
    if (last && performance.now() - (this.#idleSince.get(last) ?? 0) > idleMax) for (const socket of [...idle]) socket.destroy()
  }

  /**
   * Sends a request. The promise is resolved when the head of the response is there, and rejected with a ConnectionError, or the reason
   * of the signal.
   * @param {string} address host:port
   * @param {Message} message
   * @returns {Promise<http.IncomingMessage>}
   */
  async send(address, message) {
    if (this.#plain && /^http(\+h2c)?:\/\//.test(address)) return this.#plain.send(address, message)
    message.signal?.throwIfAborted()
    const target = splitAddress(address)
    this.#closeStale(target)
    const options = { ...target, agent: this.agent, setHost: false, maxHeaderSize: headMax }
    return new Sending(this.agent instanceof https.Agent ? https : http, options, message, this.isEncrypted).response
  }
}

/**
 * Splits host:port. Nodes with HTTP/2 or without TLS have a prefix; most of the first accept HTTP/1.1, too.
 * @param {string} address
 */
function splitAddress(address) {
  const [, host, port] = /^(?:[a-z2+]+:\/\/)?\[?(.*?)\]?:(\d+)$/.exec(address) ?? []
  return { host, port: Number(port), servername: isIP(host) ? '' : host } // otherwise Node.js would expect the certificate of the request's Host
}

module.exports = { Connections }
