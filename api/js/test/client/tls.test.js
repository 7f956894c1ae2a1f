'use strict'
const assert = require('node:assert/strict')
const { execFile } = require('node:child_process')
const { mkdtemp, rm, writeFile } = require('node:fs/promises')
const http = require('node:http')
const https = require('node:https')
const { tmpdir } = require('node:os')
const { join } = require('node:path')
const { test } = require('node:test')
const { promisify } = require('node:util')
const { createFetch } = require('../../client')
const { newAuthority } = require('./authority')
const { Member, listen, ringOf } = require('./cluster')
const { until } = require('./wait')

const acme = { headers: { 'X-Key': 'acme' } }

/**
 * Starts a process of a cluster with TLS.
 * @param {import('node:test').TestContext} t
 * @param {ReturnType<typeof newAuthority>} authority
 * @param {string} role
 * @param {import('node:http').RequestListener} handler
 */
async function serve(t, authority, role, handler) {
  const server = https.createServer({ ...authority.issue({ O: role, CN: 'x1' }), ca: authority.ca, requestCert: true, rejectUnauthorized: true }, handler)
  t.after(() => server.closeAllConnections())
  return listen(t, server)
}

/**
 * Responds with the name in the client's certificate.
 * @type {import('node:http').RequestListener}
 */
const whoIs = (request, response) => {
  const { subject } = /** @type {import('node:tls').TLSSocket} */ (request.socket).getPeerCertificate()
  response.end(JSON.stringify({ name: subject.CN }))
}

test('both ends have certificates of the cluster', async (t) => {
  const authority = newAuthority(), other = newAuthority()
  const shop = { ca: authority.ca, ...authority.issue({ O: 'stead-client', CN: 'shop' }) }
  const open = async (/** @type {typeof authority} */ nodeAuthority, /** @type {string} */ nodeRole, memberRole = 'stead-member') => {
    const member = new Member(ringOf({ nodes: { n1: await serve(t, nodeAuthority, nodeRole, whoIs) } }))
    const fetch = await createFetch({ members: [await serve(t, authority, memberRole, member.handler)], ...shop })
    t.after(() => fetch.close())
    return (await fetch('http://shop/', acme)).json()
  }
  assert.equal((await open(authority, 'stead-node')).name, 'shop')
  assert.match((await open(authority, 'stead-proxy')).detail, /could not be reached.*stead-proxy x1 instead of stead-node/)
  assert.equal((await open(other, 'stead-node')).code, 'owner_down')
  const { code, detail } = await open(authority, 'stead-node', 'stead-node')
  assert.equal(code, 'no_ring')
  assert.match(detail, /stead-node x1 instead of stead-member/)
})

test('a node has no TLS only if its address says so', async (t) => {
  const authority = newAuthority()
  const server = http.createServer((_, response) => response.end('{"name":"plain"}'))
  t.after(() => server.closeAllConnections())
  const address = await listen(t, server)
  const open = async (/** @type {string} */ n1) => {
    const members = [await serve(t, authority, 'stead-member', new Member(ringOf({ nodes: { n1 } })).handler)]
    const fetch = await createFetch({ members, ca: authority.ca, ...authority.issue({ O: 'stead-client', CN: 'shop' }) })
    t.after(() => fetch.close())
    return (await fetch('http://shop/', acme)).json()
  }
  assert.equal((await open(`http://${address}`)).name, 'plain')
  assert.equal((await open(address)).code, 'owner_down')
})

test('a proxy has a certificate for its name', async (t) => {
  const authority = newAuthority()
  const directory = await mkdtemp(join(tmpdir(), 'stead-'))
  t.after(() => rm(directory, { recursive: true }))
  const ca = join(directory, 'ca.pem')
  await writeFile(ca, authority.ca)
  const send = async (/** @type {string} */ name) => {
    const server = https.createServer(authority.issue({ O: 'shop', CN: name }), (request, response) => response.end(request.headers.host))
    const [, port] = (await listen(t, server)).split(':')
    const script = `require(${JSON.stringify(require.resolve('../../client'))}).createFetch({ members: ['127.0.0.1:1'], proxies: ['https://localhost:${port}'] })
      .then((fetch) => fetch('http://shop/')).then((response) => response.text()).then(console.log)`
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', script], { env: { ...process.env, NODE_EXTRA_CA_CERTS: ca } })
    return stdout.trim()
  }
  assert.equal(await send('localhost'), 'shop')
  assert.match(await send('shop'), /no_ring/)
})

test('certificates can be replaced', async (t) => {
  const authority = newAuthority()
  const directory = await mkdtemp(join(tmpdir(), 'stead-'))
  t.after(() => rm(directory, { recursive: true }))
  /** @type {Record<string, string>} */
  const files = { ca: join(directory, 'ca.pem'), cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') }
  /** @param {Record<string, string>} pems */
  const write = async (pems) => { for (const [name, pem] of Object.entries(pems)) await writeFile(files[name], pem) }
  await write({ ca: authority.ca, ...authority.issue({ O: 'stead-client', CN: 'first' }) })
  const n1 = await serve(t, authority, 'stead-node', (request, response) => {
    response.setHeader('Connection', 'close')
    whoIs(request, response)
  })
  const members = [await serve(t, authority, 'stead-member', new Member(ringOf({ nodes: { n1 } })).handler)]
  const fetch = await createFetch({ members, ...files })
  t.after(() => fetch.close())
  const name = async () => (await (await fetch('http://shop/', acme)).json()).name
  assert.equal(await name(), 'first')
  await write({ cert: 'nonsense' })
  await new Promise((resolve) => { process.once('warning', resolve); const again = setInterval(name, 200); t.after(() => clearInterval(again)) })
  assert.equal(await name(), 'first')
  await write(authority.issue({ O: 'stead-client', CN: 'second' }))
  await until(async () => await name() === 'second')

  await assert.rejects(createFetch({ members, ...files, ca: join(directory, 'none.pem') }), /none.pem/)
  await assert.rejects(createFetch({ members, ...files, key: authority.issue({ O: 'stead-client', CN: 'x' }).key }), /key/)
})
