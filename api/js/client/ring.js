'use strict'
// The ring, as docs/reference/ring.md describes it.
const { createHash, randomBytes } = require('node:crypto')
const { groupIndex } = require('./groups')
const { parseRules } = require('./keyrules')
const { SipHash } = require('./siphash')

/** @typedef {{generation: number, number: number}} Version */
/** @typedef {{id: string, address: string, status: string}} Node */
/** @typedef {{slot: number, epoch: number, node: Node | undefined}} Place */
/**
 * @typedef {object} Settings
 * @property {string} service
 * @property {boolean} [added] the service is not the first one
 * @property {string[] | null} keys
 * @property {string} no_key
 * @property {boolean} [cache]
 * @property {string} [sessions]
 * @property {number} slot_bits
 * @property {number} replicas
 * @property {string} hash
 * @property {string} hash_key
 * @property {number} [groups]
 */
/**
 * @typedef {object} Table
 * @property {string} cluster
 * @property {Version} version
 * @property {number} previous
 * @property {number} replicas
 * @property {(Node | undefined)[]} nodes by index
 * @property {Buffer} slots each slot as in the binary form: its epoch, then the indexes of its nodes
 */
/**
 * @typedef {object} Delta
 * @property {string} cluster
 * @property {Version} from
 * @property {Version} to
 * @property {number} previous
 * @property {string} digest
 * @property {Settings} [settings]
 * @property {({index: number} & Node)[]} nodes
 * @property {number[][]} slots
 */

const frameMagic = 'SRV1'
const tableMagic = 'SRT1'
const checksumSize = 32
const hashes = ['', 'siphash-2-4'] // by their number in a table
const statuses = ['', 'up', 'suspect', 'down', 'draining']
const noNode = 0xffff
const slotBitsMax = 16
const drawsMax = 32 // of a fresh key

/** @param {number} replicas */
const slotSize = (replicas) => 8 + 2 * replicas

/** A version of the ring, with the cluster's settings. It does not change. */
class Ring {
  /**
   * @param {Settings} settings
   * @param {Table} table
   */
  constructor(settings, table) {
    const { slot_bits: bits, replicas } = settings
    if (replicas !== table.replicas || table.slots.length !== 2 ** bits * slotSize(replicas)) throw new Error('settings and table of the ring differ')
    if (!hashes.includes(settings.hash, 1)) throw new Error(`the ring has the hash ${settings.hash}, which this version does not know`)
    this.settings = settings
    this.table = table
    this.rules = parseRules(settings.keys ?? [])
    this.nodes = new Map(table.nodes.flatMap((node) => node ? [[node.id, node]] : []))
    this.up = /** @type {Node[]} */ (table.nodes.filter((node) => node?.status === 'up'))
    this.hasher = new SipHash(settings.hash_key)
  }

  get cluster() { return this.table.cluster }
  get version() { return `${this.table.version.generation}-${this.table.version.number}` }

  /** The digest of the table, in hexadecimal digits. */
  get digest() { return sha256(...encodeTable(this.table, this.settings)).toString('hex') }

  /** No node has ever had a slot. */
  get isEmpty() {
    const { nodes, slots, replicas } = this.table
    if (nodes.some((node) => node)) return false
    for (let at = 0; at < slots.length; at += slotSize(replicas)) if (readNumber(slots, at)) return false
    return true
  }

  /** @param {Ring} other */
  isNewerThan(other) {
    const [a, b] = [this.table.version, other.table.version]
    return a.generation > b.generation || a.generation === b.generation && a.number > b.number
  }

  /**
   * Returns the slot of a key, and the node that serves it.
   * @param {Uint8Array} key
   * @returns {Place}
   */
  locate(key) {
    const { groups, slot_bits: bits } = this.settings
    return this.place(groups ? groupIndex(key, groups) : this.hasher.hash(key).high >>> 32 - bits)
  }

  /** Returns a random key for no-key=new. It avoids nodes that are not up. */
  freshKey() {
    const draw = () => Buffer.from(randomBytes(16).toString('hex'))
    let key = draw()
    for (let draws = 1; draws < drawsMax && this.locate(key).node?.status !== 'up'; draws++) key = draw()
    return key
  }

  /**
   * Returns the node that serves a slot.
   * @param {number} slot
   * @returns {Place}
   */
  place(slot) {
    const { nodes, slots, replicas } = this.table
    const at = slot * slotSize(replicas)
    return { slot, epoch: readNumber(slots, at), node: nodes[slots.readUInt16BE(at + 8)] }
  }

  /**
   * Returns a node by its id.
   * @param {string | undefined} id
   */
  node(id) { return id === undefined ? undefined : this.nodes.get(id) }

  /** Returns the binary form. */
  encode() {
    const settings = Buffer.from(JSON.stringify(this.settings))
    const length = Buffer.alloc(4)
    length.writeUInt32BE(settings.length)
    const frame = Buffer.concat([Buffer.from(frameMagic), length, settings, ...encodeTable(this.table, this.settings)])
    return Buffer.concat([frame, sha256(frame)])
  }

  /**
   * Returns the newer ring that a delta leads to. It throws if the delta does not fit: get the full ring then.
   * @param {Delta} delta
   */
  apply(delta) {
    if (delta.cluster !== this.cluster || versionText(delta.from) !== this.version) throw new Error('the delta starts at another version')
    const settings = delta.settings ?? this.settings
    const nodes = [...this.table.nodes]
    for (const { index, id, address, status } of delta.nodes) nodes[index] = id ? { id, address, status } : undefined
    const replicas = settings.replicas
    const slots = replicas === this.table.replicas ? Buffer.from(this.table.slots) : Buffer.alloc(2 ** settings.slot_bits * slotSize(replicas))
    for (const [slot, epoch, ...indexes] of delta.slots) {
      const at = slot * slotSize(replicas)
      writeNumber(slots, epoch, at)
      for (let i = 0; i < replicas; i++) slots.writeUInt16BE(indexes[i] ?? noNode, at + 8 + 2 * i)
    }
    const next = new Ring(settings, { cluster: delta.cluster, version: delta.to, previous: delta.previous, replicas, nodes, slots })
    if (next.digest !== delta.digest) throw new Error("the table's digest does not match")
    return next
  }
}

/** @param {Version} version */
const versionText = ({ generation, number }) => `${generation}-${number}`

/** @param {Buffer[]} parts */
const sha256 = (...parts) => parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest()

/**
 * Decodes the binary form of a ring.
 * @param {Buffer} frame
 */
function decodeRing(frame) {
  const end = frame.length - checksumSize
  if (end < 8 || frame.toString('latin1', 0, 4) !== frameMagic) throw new Error('it is not a ring')
  if (!sha256(frame.subarray(0, end)).equals(frame.subarray(end))) throw new Error('its checksum does not match: it is truncated or altered')
  const settingsEnd = 8 + frame.readUInt32BE(4)
  const settings = JSON.parse(frame.toString('utf8', 8, settingsEnd))
  return new Ring(settings, decodeTable(frame.subarray(settingsEnd, end)))
}

/**
 * @param {Buffer} data
 * @returns {Table}
 */
function decodeTable(data) {
  if (data.toString('latin1', 0, 4) !== tableMagic) throw new Error('its table has an unknown format')
  const bits = data[44], replicas = data[45]
  if (bits > slotBitsMax || !hashes[data[46]]) throw new Error('it has a number of slots or a hash that this version does not know')
  let at = 49
  const text = () => data.toString('utf8', at + 1, at += 1 + data[at])
  /** @type {(Node | undefined)[]} */
  const nodes = []
  for (let count = data.readUInt16BE(47); count > 0; count--) {
    const index = data.readUInt16BE(at)
    at += 2
    const node = { id: text(), address: text(), status: statuses[data[at++]] }
    if (!node.status) throw new Error(`its node ${node.id} has a status that this version does not know`)
    nodes[index] = node
  }
  return {
    cluster: data.toString('hex', 4, 20),
    version: { generation: readNumber(data, 20), number: readNumber(data, 28) },
    previous: readNumber(data, 36),
    replicas, nodes, slots: data.subarray(at),
  }
}

/**
 * Returns the binary form in two parts, so that the slots are not copied.
 * @param {Table} table
 * @param {Settings} settings
 */
function encodeTable(table, settings) {
  const head = Buffer.alloc(49)
  head.write(tableMagic, 'latin1')
  head.write(table.cluster, 4, 'hex')
  writeNumber(head, table.version.generation, 20)
  writeNumber(head, table.version.number, 28)
  writeNumber(head, table.previous, 36)
  head.set([settings.slot_bits, table.replicas, hashes.indexOf(settings.hash)], 44)
  const parts = [head]
  table.nodes.forEach((node, index) => {
    if (!node) return
    const id = Buffer.from(node.id), address = Buffer.from(node.address)
    parts.push(Buffer.from([index >> 8, index & 0xff, id.length]), id, Buffer.from([address.length]), address, Buffer.from([statuses.indexOf(node.status)]))
    head.writeUInt16BE(head.readUInt16BE(47) + 1, 47)
  })
  return [Buffer.concat(parts), table.slots]
}

/**
 * Reads an integer of 64 bits. None in a ring exceeds 2^53-1.
 * @param {Buffer} data
 * @param {number} at
 */
const readNumber = (data, at) => data.readUInt32BE(at) * 2 ** 32 + data.readUInt32BE(at + 4)

/**
 * @param {Buffer} data
 * @param {number} value
 * @param {number} at
 */
function writeNumber(data, value, at) {
  data.writeUInt32BE(Math.floor(value / 2 ** 32), at)
  data.writeUInt32BE(value % 2 ** 32, at + 4)
}

module.exports = { Ring, decodeRing }
