'use strict'
// A CA for tests.
const { generateKeyPairSync, sign } = require('node:crypto')

/**
 * Encodes a value in DER.
 * @param {number} tag
 * @param {...(Buffer | number[] | string)} parts
 */
const der = (tag, ...parts) => {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)))
  const length = content.length < 128 ? [content.length] : [0x82, content.length >> 8, content.length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...length]), content])
}
const sequence = (/** @type {Buffer[]} */ ...parts) => der(0x30, ...parts)
const id = (/** @type {number[]} */ ...bytes) => der(0x06, bytes)
/** @param {Record<string, string>} fields */
const name = (fields) => sequence(...Object.entries(fields).map(([type, text]) => der(0x31, sequence(id(0x55, 4, { O: 10, OU: 11 }[type] ?? 3), der(0x0c, text)))))
/** @param {number} years from now */
const time = (years) => der(0x17, `${new Date(Date.now() + years * 365 * 864e5).toISOString().replace(/[-:T]|\..*/g, '').slice(2)}Z`)
const pem = (/** @type {Buffer} */ content) => `-----BEGIN CERTIFICATE-----\n${content.toString('base64')}\n-----END CERTIFICATE-----\n`

const ecdsa = sequence(id(0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2)) // with SHA-256
const isAuthority = der(0xa3, sequence(sequence(id(0x55, 0x1d, 0x13), der(0x04, sequence(der(0x01, [0xff])))))) // basicConstraints

/** Returns a new CA: its certificate, and a function that issues others. */
function newAuthority() {
  const issuer = { CN: `test ${Math.random()}` }
  const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  /**
   * @param {Record<string, string>} subject
   * @param {import('node:crypto').KeyObject} publicKey
   */
  const make = (subject, publicKey, extensions = Buffer.alloc(0)) => {
    const content = sequence(
      der(0xa0, der(0x02, [2])), der(0x02, [1 + Math.floor(Math.random() * 126)]), ecdsa, name(issuer), sequence(time(-1), time(1)), name(subject),
      publicKey.export({ type: 'spki', format: 'der' }), extensions,
    )
    return pem(sequence(content, ecdsa, der(0x03, [0], sign('sha256', content, keys.privateKey))))
  }
  return {
    ca: make(issuer, keys.publicKey, isAuthority),
    /** @param {{O: string, OU?: string, CN: string}} subject */
    issue(subject) {
      const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
      return { cert: make(subject, publicKey), key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })) }
    },
  }
}

module.exports = { newAuthority }
