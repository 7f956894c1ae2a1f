'use strict'
// The groups of keys, as docs/reference/ring.md describes them.
const { createHash } = require('node:crypto')

/**
 * Returns the name of a group.
 * @param {number} index
 * @param {number} groups
 */
const groupName = (index, groups) => `group-${String(index).padStart(String(groups).length, '0')}-of-${groups}`

/**
 * Returns the number of a key's group, which is also its slot.
 * @param {Uint8Array} key
 * @param {number} groups
 */
function groupIndex(key, groups) {
  const text = Buffer.from(key).toString('latin1')
  const named = Number(/^group-(\d+)-/.exec(text)?.[1])
  if (named < groups && text === groupName(named, groups)) return named
  return Number(createHash('sha256').update(key).digest().readBigUInt64BE() % BigInt(groups))
}

module.exports = { groupIndex, groupName }
