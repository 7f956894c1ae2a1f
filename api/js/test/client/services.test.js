'use strict'
const assert = require('node:assert/strict')
const { mkdtemp, rm } = require('node:fs/promises')
const https = require('node:https')
const { tmpdir } = require('node:os')
const { join } = require('node:path')
const { test } = require('node:test')
const { createFetch } = require('../../client')
const { newAuthority } = require('./authority')
const { Member, echo, listen, ringOf, serve } = require('./cluster')

const blogCluster = 'b'.repeat(32)

/**
 * Returns the handler of a member whose first service is kv.
 * @param {Record<string, InstanceType<typeof Member>>} services
 * @param {boolean} [isOld] it knows no paths below /services
 * @returns {import('node:http').RequestListener}
 */
const memberOf = (services, isOld = false) => (request, response) => {
  const name = /^\/services\/([^/]+)/.exec(String(request.url))?.[1]
  const service = isOld && name ? undefined : services[name ?? 'kv']
  if (!isOld) response.setHeader('Stead-Service', service ? name ?? 'kv' : '')
  if (service) return service.handler(request, response)
  response.writeHead(404, { 'Stead-Cluster': services.kv.ring.cluster })
  response.end(JSON.stringify({ code: isOld ? 'not_found' : 'service_unknown' }))
}

/**
 * Returns what a node or proxy says of one request, and closes the client.
 * @param {import('../../client').ClientOptions} options
 */
async function ask(options) {
  const fetch = await createFetch(options)
  try {
    return await (await fetch('http://shop/', { headers: { 'X-Key': 'acme' } })).json()
  } finally {
    await fetch.close()
  }
}

test('each service has its own ring, also on disk', async (t) => {
  const dataDir = await mkdtemp(join(tmpdir(), 'stead-'))
  t.after(() => rm(dataDir, { recursive: true }))
  const kv = new Member(ringOf({ nodes: { n1: await serve(t, echo('kv')) } }))
  const blog = new Member(ringOf({ nodes: { n1: await serve(t, echo('blog')) }, cluster: blogCluster, added: 'blog', keys: [], noKey: 'any' }))
  let handler = memberOf({ kv, blog })
  const members = [await serve(t, (request, response) => handler(request, response))]
  assert.equal((await ask({ members, dataDir })).name, 'kv')
  assert.equal((await ask({ members, dataDir, service: 'blog' })).name, 'blog')
  await assert.rejects(ask({ members, dataDir, service: 'news' }), /the cluster has no service news/)
  await assert.rejects(ask({ members, dataDir, service: '../blog' }), TypeError)

  handler = memberOf({ kv: new Member(ringOf({ cluster: 'e'.repeat(32) })) }) // new members, before a restore
  const answers = await Promise.all([ask({ members, dataDir }), ask({ members, dataDir, service: 'blog' })])
  assert.deepEqual(answers.map(({ name }) => name), ['kv', 'blog'])
})

test('an old member serves only the name of its service', async (t) => {
  const members = [await serve(t, memberOf({ kv: new Member(ringOf({ nodes: { n1: await serve(t, echo('kv')) } })) }, true))]
  assert.equal((await ask({ members, service: 'kv' })).name, 'kv')
  await assert.rejects(ask({ members, service: 'blog' }), /the cluster has no service blog/)
})

test('a proxy learns which service is meant', async (t) => {
  const blog = new Member(ringOf({ nodes: { n1: '127.0.0.1:1' }, statuses: { n1: 'down' }, cluster: blogCluster, added: 'blog' }))
  const members = [await serve(t, memberOf({ kv: blog, blog }))], proxies = [`http://${await serve(t, echo('proxy'))}`]
  assert.equal((await ask({ members, proxies, service: 'blog' })).headers['stead-service'], 'blog')
  assert.equal((await ask({ members, proxies })).headers['stead-service'], undefined)
})

test('the certificate of a node holds for one service', async (t) => {
  const authority = newAuthority()
  const start = (/** @type {{O: string, OU?: string}} */ subject, /** @type {import('node:http').RequestListener} */ handler) => {
    const server = https.createServer(authority.issue({ ...subject, CN: 'x1' }), handler)
    t.after(() => server.closeAllConnections())
    return listen(t, server)
  }
  const f = async (/** @type {string | undefined} */ service, /** @type {string | undefined} */ certified, /** @type {string} */ want) => {
    const node = await start({ O: 'stead-node', ...certified && { OU: `stead-service-${certified}` } }, echo('node'))
    const member = new Member(ringOf({ nodes: { n1: node }, added: service }))
    const members = [await start({ O: 'stead-member' }, memberOf({ kv: member, blog: member }))]
    const got = await ask({ members, service, ca: authority.ca, proxies: [`http://${await serve(t, echo('proxy'))}`] })
    assert.equal(got.name, want, `service ${service}, certificate of ${certified}`)
  }
  await Promise.all([
    f(undefined, undefined, 'node'), f(undefined, 'kv', 'node'), f('blog', 'blog', 'node'),
    f(undefined, 'blog', 'proxy'), f('blog', undefined, 'proxy'), f('blog', 'news', 'proxy'),
  ])
})
