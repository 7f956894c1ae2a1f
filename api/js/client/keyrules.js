'use strict'
// Where a request has its sharding key. docs/services/keys.md describes the rules. Strings have one character for each byte here, as header
// values do in Node.js.
const { createHash } = require('node:crypto')
const { findJSON } = require('./jsonkey')
const { Problem } = require('./problem')

/**
 * A request, as it is sent.
 * @typedef {object} KeyRequest
 * @property {string} target path and query
 * @property {boolean} [isLenient] among caches, a rule on the body does not apply where it would refuse the request
 * @property {[string, string][]} headers
 * @property {number} length of the body; -1: unknown
 * @property {Buffer} [body] the whole body, if it has been read
 */
/**
 * @typedef {object} Rule
 * @property {string} source which part of a request it reads: the first word of its text
 * @property {string} place where the key is, for error messages
 * @property {(request: KeyRequest) => string | undefined} find returns the key; undefined: the rule does not apply
 */

const keyLengthMax = 1024 // bytes
const urlPrefixLength = 256 // bytes of a longer URL that its key keeps
const bodyMax = 256 << 10 // bytes of the longest body that can have a key

/** Thrown if the key is in the body, which has not been read. */
const needsBody = new Error('the key is in the body, which has not been read')

/** Says why a ring must not be used. */
class RefusedRing extends Error {}

/** @param {string} detail */
const bad = (detail) => new Problem('bad_key', detail)

/** @type {[form: RegExp, parse: (pattern: string) => Omit<Rule, 'source'>][]} */
const kinds = [
  [/^header:([\w!#$%&'*+.^`|~-]+)$/, (name) => ({ place: `the header ${name}`, find: ({ headers }) => inHeader(headers, name) })],
  [/^path:(\/(?:[^{}]*\/)?\{key(?:\.\.\.\}|\}(?:\/[^{}]*)?(?:\/\{rest\.\.\.\})?))$/, pathRule],
  [/^query:([^&=#%+ ]+(?:\+space)?)$/, queryRule],
  [/^cookie:([\w!#$%&'*+.^`|~-]+)$/, (name) => ({ place: `the cookie ${name}`, find: ({ headers }) => inCookie(headers, name) })],
  [/^host:(\{key\.\.\.\}|\{key(?:\.\.\.)?\}(?:\.[a-z0-9_-]+)+)$/, hostRule],
  [/^json:(\/.*)$/, (pointer) => ({ place: `the body at ${pointer}`, find: (request) => inBody(request, pointer) })],
  [/^url$/, () => ({ place: 'the URL', find: inURL })],
]

/**
 * Parses the key rules of a cluster.
 * @param {string[]} texts
 */
function parseRules(texts) {
  return texts.map((text) => {
    for (const [form, parse] of kinds) {
      const match = form.exec(text)
      if (match) return { source: text.split(':')[0], ...parse(match[1]) }
    }
    if (text.startsWith('json-prefix:')) throw new RefusedRing(`only proxies apply the key rule ${text}: send the requests to a proxy`)
    throw new RefusedRing(`the cluster has the key rule ${text}, which this version does not know`)
  })
}

/**
 * Returns a request's key, and the index of the first rule that applies. It throws a Problem if there is no key, or if two programs
 * could find different ones, and needsBody.
 * @param {Rule[]} rules
 * @param {KeyRequest} request
 * @returns {{key: Buffer, rule: number}}
 */
function findKey(rules, request) {
  const isAboutAlarms = isForAlarms(request.target)
  for (const [rule, { source, place, find }] of [...rules, ...isAboutAlarms ? [alarmsRule] : []].entries()) {
    const key = isAboutAlarms && ['path', 'url', 'json'].includes(source) ? undefined : find(request)
    if (key === undefined) continue
    if (!key) throw bad(`the key in ${place} is empty`)
    if (key.length > keyLengthMax) throw bad(`the key in ${place} is longer than ${keyLengthMax} bytes`)
    return { key: Buffer.from(key, 'latin1'), rule }
  }
  throw new Problem('no_key', 'no key rule of the cluster applies to the request')
}

/**
 * Reports whether a request is one for the alarms of its key. Its path and body describe the alarm. It needs a key even if the cluster
 * accepts others without.
 * @param {string} target
 */
const isForAlarms = (target) => /^\/\.stead\/alarms([/?]|$)/.test(target)

/** @type {Rule} for the alarms of a key to which no rule of the cluster applies */
const alarmsRule = { source: 'query', ...queryRule('key') }

/**
 * Some servers turn '-' or all marks in a name into '_'. To them, names are equal that differ only in marks.
 * @param {string} name
 */
const folded = (name) => name.toLowerCase().replace(/[!#$%&'*+.^_`|~]/g, '-')

/**
 * @param {[string, string][]} headers
 * @param {string} name
 */
function inHeader(headers, name) {
  const found = headers.filter((header) => folded(header[0]) === folded(name))
  if (!found.length) return undefined
  if (found.length > 1) throw bad(`the header ${name} is repeated`)
  if (found[0][0].toLowerCase() !== name.toLowerCase()) throw bad(`the header ${found[0][0]} could be mistaken for ${name}`)
  refuseConnectionHeader(headers, name)
  // eslint-disable-next-line no-control-regex
  if (/[\0-\x1f\x7f]/.test(found[0][1])) throw bad(`the header ${name} contains a control byte`)
  return found[0][1]
}

/**
 * A proxy would remove a header that Connection lists.
 * @param {[string, string][]} headers
 * @param {string} name
 */
function refuseConnectionHeader(headers, name) {
  const options = headers.filter((header) => header[0].toLowerCase() === 'connection').flatMap((header) => header[1].split(','))
  if (options.some((option) => folded(trim(option)) === folded(name))) throw bad(`Connection lists the header ${name}`)
}

/** @param {string} text */
const trim = (text) => text.replace(/^[ \t]+|[ \t]+$/g, '')

/**
 * @param {string} target
 * @returns {[string, string]} the path and the query
 */
function cutTarget(target) {
  const end = target.indexOf('?')
  return end < 0 ? [target, ''] : [target.slice(0, end), target.slice(end + 1)]
}

/** @param {string} text */
const decode = (text) => text.replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)))

/**
 * Decodes a percent-encoded key once.
 * @param {string} text
 * @param {string} place
 */
function decodeKey(text, place) {
  if (/%(?![0-9a-f]{2})/i.test(text)) throw bad(`a % in ${place} is not followed by two hexadecimal digits`)
  return decode(text)
}

/**
 * query:tenant, which leaves '+' as it is, and query:tenant+space
 * @param {string} pattern
 * @returns {Omit<Rule, 'source'>}
 */
function queryRule(pattern) {
  const [name, plus] = pattern.split('+')
  const place = `the query parameter ${name}`
  return {
    place,
    find: ({ target }) => {
      const pairs = cutTarget(target)[1].split('&').map((pair) => /^([^=]*)=?([^]*)$/.exec(pair) ?? [])
      const found = pairs.filter((pair) => decode(pair[1]) === name)
      if (!found.length) return undefined
      if (found.length > 1) throw bad(`${place} is repeated`)
      return decodeKey(plus === 'space' ? found[0][2].replaceAll('+', ' ') : found[0][2], place)
    },
  }
}

/**
 * path:/kv/{key}, path:/kv/{key}/orders, path:/kv/{key}/{rest...} and path:/kv/{key...}
 * @param {string} pattern
 * @returns {Omit<Rule, 'source'>}
 */
function pathRule(pattern) {
  const [, prefix, rest, suffix, subtree] = /^(.*\/)\{key(\.\.\.)?\}(.*?)(\/\{rest\.\.\.\})?$/.exec(pattern) ?? []
  return {
    place: 'the path',
    find: ({ target }) => {
      const [path] = cutTarget(target)
      if (!path.startsWith(prefix) || path.length === prefix.length) return undefined
      const below = path.slice(prefix.length)
      if (rest) return decodeSegments(below)
      const segment = /^[^/]*/.exec(below)?.[0] ?? ''
      const after = below.slice(segment.length)
      if (!segment || !(subtree ? `${after}/`.startsWith(`${suffix}/`) : after === suffix)) return undefined
      const key = decodeSegments(segment)
      if (subtree && key.includes('/')) throw bad('the key in the path has an encoded slash, which some programs read as the end of the key')
      if (subtree && hasDotSegment(below)) throw bad('the path has a segment . or .., which some programs resolve, and then find another key')
      return key
    },
  }
}

/**
 * Decodes the segments of a path that are the key. A servlet container removes its parameter from each, before it decodes them.
 * @param {string} text
 */
function decodeSegments(text) {
  if (/;jsessionid=/i.test(text)) throw bad('the key in the path has ;jsessionid=, which servlet containers remove, and then find another key')
  return decodeKey(text, 'the path')
}

/**
 * Reports whether a program could read a segment as "." or "..": encoded slashes and backslashes count as slashes, and a segment ends
 * before its parameters.
 * @param {string} path
 */
const hasDotSegment = (path) => decode(path).split(/[/\\]/).some((segment) => /^\.\.?(;|$)/.test(segment))

/**
 * @param {[string, string][]} headers
 * @param {string} name
 */
function inCookie(headers, name) {
  const place = `the cookie ${name}`
  const fields = headers.filter((header) => header[0].toLowerCase() === 'cookie')
  const pairs = fields.flatMap((field) => field[1].split(';')).map((pair) => /^([^=]*)=?([^]*)$/.exec(trim(pair)) ?? [])
  const found = pairs.filter((pair) => trim(pair[1]) === name)
  if (!found.length) return undefined
  if (found.length > 1) throw bad(`${place} is repeated`)
  if (found[0][1] !== name) throw bad(`the name of ${place} is followed by white space`)
  if (fields.length > 1) throw bad('the header Cookie is repeated')
  refuseConnectionHeader(headers, 'Cookie')
  if (/[^!#-+\--:<-[\]-~]/.test(found[0][2])) throw bad(`${place} contains a byte that is not allowed in cookies`)
  return found[0][2]
}

/**
 * host:{key}.example.com, host:{key...}.example.com and host:{key...}. Names are case-insensitive, so the key is in lower case.
 * @param {string} pattern
 * @returns {Omit<Rule, 'source'>}
 */
function hostRule(pattern) {
  const [, rest, suffix] = /^\{key(\.\.\.)?\}(.*)$/.exec(pattern) ?? []
  return {
    place: 'the name in Host',
    find: ({ headers }) => {
      const [, name, port] = /^([^:]*):?([^]*)$/.exec(hostOf(headers)) ?? []
      const undotted = name.replace(/\.$/, '')
      const labels = undotted.slice(0, undotted.length - suffix.length)
      if (!labels || !undotted.endsWith(suffix) || !rest && labels.includes('.')) return undefined
      if (name !== undotted) throw bad('the name in Host ends in a dot')
      if (!/^[0-9]*$/.test(port)) throw bad('Host is not a name with an optional port')
      if (!/^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(labels)) throw bad("the name in Host has characters other than letters, digits, '-' and '_', or an empty label")
      return labels
    },
  }
}

/**
 * Returns the value of Host, with the letters of ASCII in lower case.
 * @param {[string, string][]} headers
 */
function hostOf(headers) {
  const hosts = headers.filter((header) => header[0].toLowerCase() === 'host')
  if (hosts.length > 1) throw bad('Host is repeated')
  return (hosts[0]?.[1] ?? '').replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

/**
 * Returns the host, without a last dot or a default port, and the target. Of a long URL, it returns a prefix and a hash.
 * @param {KeyRequest} request
 */
function inURL({ target, headers }) {
  const host = hostOf(headers)
  if (host.length > keyLengthMax) throw bad(`Host is longer than ${keyLengthMax} bytes`)
  const [, name, port = ''] = /^([^]*?)\.?(:[0-9]*)?$/.exec(host) ?? []
  const url = name + ([':', ':80', ':443'].includes(port) ? '' : port) + target
  if (url.length <= keyLengthMax) return url
  return `${url.slice(0, urlPrefixLength)}#${createHash('sha256').update(url, 'latin1').digest('hex')}`
}

/**
 * @param {KeyRequest} request
 * @param {string} pointer
 */
function inBody(request, pointer) {
  try {
    return inStrictBody(request, pointer)
  } catch (error) {
    if (request.isLenient && error !== needsBody) return undefined
    throw error
  }
}

/**
 * @param {KeyRequest} request
 * @param {string} pointer
 */
function inStrictBody({ headers, length, body, isLenient }, pointer) {
  if (length === 0 || !isJSON(headers)) return undefined
  if (length > bodyMax) throw bodyTooLong()
  if (length !== (body?.length ?? 0)) throw needsBody
  const key = findJSON(/** @type {Buffer} */ (body), pointer)
  return isLenient && (!key || key.length > keyLengthMax) ? undefined : key
}

const bodyTooLong = () => new Problem('too_large', `the key is in the body, which is longer than ${bodyMax} bytes`)

/** @param {[string, string][]} headers */
function isJSON(headers) {
  const kinds = headers.filter((header) => folded(header[0]) === 'content-type')
  if (kinds.length > 1) throw bad('the header Content-Type is repeated')
  const kind = trim((kinds[0]?.[1] ?? '').split(';')[0]).toLowerCase()
  if (kind !== 'application/json' && !kind.endsWith('+json')) return false
  const isCoded = headers.some((header) => folded(header[0]) === 'content-encoding' && header[1].toLowerCase() !== 'identity')
  if (isCoded) throw bad('the key is in the body, which has a Content-Encoding')
  return true
}

module.exports = { RefusedRing, parseRules, findKey, isForAlarms, needsBody, bodyTooLong, bodyMax }
