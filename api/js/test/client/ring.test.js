'use strict'
const assert = require('node:assert/strict')
const { execFile } = require('node:child_process')
const { mkdtemp, readdir, readFile, rm, writeFile } = require('node:fs/promises')
const { tmpdir } = require('node:os')
const { join } = require('node:path')
const { test } = require('node:test')
const { promisify } = require('node:util')
const { createFetch } = require('../../client')
const { decodeRing } = require('../../client/ring')
const { Member, connect, echo, ringOf, serve } = require('./cluster')
const { until } = require('./wait')

const acme = { 'X-Key': 'acme' }
const otherCluster = 'f'.repeat(32)
const nobody = '127.0.0.1:1'

/**
 * Returns the name of the node that gets a request.
 * @param {import('../../client').ClientFetch} fetch
 */
const nodeOf = async (fetch) => {
  const { name, code } = await (await fetch('http://shop/', { headers: acme })).json()
  return name ?? code
}

/** @param {import('node:test').TestContext} t */
const directory = async (t) => {
  const path = await mkdtemp(join(tmpdir(), 'stead-'))
  t.after(() => rm(path, { recursive: true }))
  return path
}

test('requests follow the ring, also by deltas', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')), n2: await serve(t, echo('n2')) }
  const { fetch, member } = await connect(t, nodes)
  assert.equal(await nodeOf(fetch), 'n1')
  member.set(ringOf({ number: 2, nodes: { n2: nodes.n2 } }))
  await until(async () => await nodeOf(fetch) === 'n2')

  const next = ringOf({ number: 3, nodes: { n2: nodes.n2, n3: await serve(t, echo('n3')) } })
  next.table.slots.forEach((_, at) => { if (at % 10 === 9) next.table.slots[at] = 1 })
  const slots = Array.from({ length: 256 }, (_, slot) => [slot, 5, 1])
  const delta = {
    cluster: next.cluster, from: { generation: 1, number: 2 }, to: next.table.version, previous: 2, slots,
    nodes: [{ index: 1, ...next.table.nodes[1] }], digest: next.digest,
  }
  member.set(next, { ...delta, digest: '0'.repeat(64) }) // it does not fit: the whole ring is fetched
  await until(async () => await nodeOf(fetch) === 'n3')
  const last = ringOf({ number: 4, nodes: { n2: nodes.n2 } })
  const back = { ...delta, from: next.table.version, to: last.table.version, previous: 3, slots: slots.map(([slot]) => [slot, 5, 0]), nodes: [{ index: 1, id: '', address: '', status: '' }], digest: last.digest }
  const fetches = member.fetches
  member.set(last, back)
  await until(async () => await nodeOf(fetch) === 'n2')
  assert.equal(member.fetches, fetches)
})

test('polls for a large ring are far apart', async (t) => {
  const member = new Member(ringOf({ bits: 16 }))
  const polls = /** @type {number[]} */ ([])
  const address = await serve(t, (request, response) => {
    if (request.url?.startsWith('/v1/ring')) member.set(ringOf({ bits: 16, number: polls.push(performance.now()) + 1 }))
    member.handler(request, response)
  })
  const fetch = await createFetch({ members: [address] })
  t.after(() => fetch.close())
  await until(() => polls.length > 2)
  assert.ok(polls[2] - polls[1] > 400)
})

test('another member is asked when one fails', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')), n2: await serve(t, echo('n2')) }
  const member = new Member(ringOf({ nodes }))
  const broken = await serve(t, (_, response) => response.writeHead(503).end())
  const fetch = await createFetch({ members: [nobody, broken, await serve(t, member.handler)] })
  t.after(() => fetch.close())
  assert.equal(await nodeOf(fetch), 'n1')
  member.set(ringOf({ number: 2, nodes: { n2: nodes.n2 } }))
  await until(async () => await nodeOf(fetch) === 'n2')
})

test('members that hang', async (t) => {
  const nodes = { n1: await serve(t, (_, response) => response.writeHead(421, { 'Stead-Epoch': '5' }).end()), n2: await serve(t, echo('n2')) }
  const members = [new Member(ringOf({ nodes })), new Member(ringOf({ nodes }))]
  const addresses = await Promise.all([() => {}, ...members.map((member) => member.handler)].map((handler) => serve(t, handler)))
  for (let i = 0; i < 3; i++) { // each time another member is the first
    const began = performance.now()
    const fetch = await createFetch({ members: addresses })
    await until(async () => (await fetch('http://shop/')).status === 400) // there is a ring: the request has no key
    assert.ok(performance.now() - began < 4900) // the first member would get 5 s
    await fetch.close()
  }

  const fetch = await createFetch({ members: addresses.slice(1) })
  t.after(() => fetch.close())
  await until(() => members.filter((member) => member.isPolled).length === 1)
  const other = members.find((member) => !member.isPolled)
  other?.set(ringOf({ number: 2, nodes: { n2: nodes.n2 } }))
  assert.equal(await nodeOf(fetch), 'n2')
})

test('the last ring is on disk', async (t) => {
  const dataDir = join(await directory(t), 'made')
  const { fetch, member } = await connect(t, { n1: await serve(t, echo('n1')) }, { dataDir })
  member.set(ringOf({ number: 2, nodes: { n1: await serve(t, echo('moved')) } }))
  await until(async () => await nodeOf(fetch) === 'moved')
  await fetch.close()
  assert.deepEqual(await readdir(dataDir), ['ring'])
  assert.equal(decodeRing(await readFile(join(dataDir, 'ring'))).version, '1-2')

  const alone = await createFetch({ members: [nobody], dataDir })
  assert.equal(await nodeOf(alone), 'moved')
  await alone.close()

  await writeFile(join(dataDir, 'ring'), 'nonsense')
  const warning = new Promise((resolve) => { process.once('warning', resolve) })
  const without = await createFetch({ members: [nobody], dataDir })
  assert.match((await warning).message, /ignoring the ring/)
  assert.equal(await nodeOf(without), 'no_ring')
  await without.close()
})

test('members of other clusters are ignored', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')) }
  const foreign = { n1: await serve(t, echo('foreign')) }
  const own = new Member(ringOf({ nodes }))
  const others = new Member(ringOf({ cluster: otherCluster, nodes: foreign, number: 9 }))
  const [a, b, c] = [await serve(t, own.handler), await serve(t, own.handler), await serve(t, others.handler)]
  const dataDir = await directory(t)
  for (let i = 0; i < 4; i++) { // each time another member is the first
    const fetch = await createFetch({ members: [a, b, c], dataDir: i ? undefined : dataDir })
    assert.equal(await nodeOf(fetch), 'n1')
    await fetch.close()
  }
  const fetch = await createFetch({ members: [c, a], dataDir })
  assert.equal(await nodeOf(fetch), 'n1')
  await fetch.close()
  await assert.rejects(createFetch({ members: [c], dataDir }), /the control plane is cluster f+, not 0011.*another dataDir/)
})

test('key rules of later versions', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')) }
  const later = ringOf({ nodes, number: 2 })
  later.settings.keys = ['planet:{key}']
  await assert.rejects(connect(t, nodes, { ring: later }), /planet.*does not know/)

  const { fetch, member } = await connect(t, nodes)
  const warning = new Promise((resolve) => { process.once('warning', resolve) })
  member.set(later)
  assert.match((await warning).message, /old ring/)
  assert.equal(await nodeOf(fetch), 'n1')
})

test('wrong options', async () => {
  /** @type {(options: object, message: RegExp) => Promise<void>} */
  const fails = (options, message) => assert.rejects(createFetch({ members: [nobody], ...options }), { name: 'TypeError', message })
  await fails({ members: [] }, /members must/)
  await fails({ members: undefined }, /members must/)
  for (const member of ['', 'host', 'host:', 'ftp://a:1', 'http://a:1/b', 'a:1/b', 'http://u@a:1', 'a:b']) await fails({ members: [member] }, /is neither host:port nor http:\/\/host:port/)
  await fails({ members: ['https://a:1'] }, /use http, because ca is not set/)
  for (const proxy of ['127.0.0.1:8080', 'http://a/b', 'ftp://a']) await fails({ proxies: [proxy] }, /is not a base URL/)
  await fails({ cert: 'x' }, /need ca/)
})

test('a program can end without close', async (t) => {
  const member = new Member(ringOf({ nodes: { n1: await serve(t, echo('n1')) } }))
  const script = `require(${JSON.stringify(require.resolve('../../client'))}).createFetch({ members: [${JSON.stringify(await serve(t, member.handler))}] })
    .then((fetch) => fetch('http://shop/', { headers: { 'X-Key': 'a' } })).then((response) => response.json()).then(({ name }) => console.log(name))`
  const { stdout } = await promisify(execFile)(process.execPath, ['-e', script])
  assert.equal(stdout, 'n1\n')
})

test('the saved members are used if they are of the same cluster, and for the same given ones', async (t) => {
  const nodes = { n1: await serve(t, echo('n1')), n2: await serve(t, echo('n2')) }
  const old = new Member(ringOf({ nodes }))
  const fresh = new Member(ringOf({ number: 2, nodes: { n2: nodes.n2 } }))
  const foreign = new Member(ringOf({ number: 9, nodes, cluster: otherCluster }))
  const paths = new Set()
  const elsewhere = await serve(t, (request, response) => {
    paths.add(request.url)
    foreign.handler(request, response)
  })
  old.members = `${elsewhere},${await serve(t, fresh.handler)}`
  const options = { members: [await serve(t, old.handler)], dataDir: await directory(t) }
  await (await createFetch(options)).close()

  old.set(foreign.ring) // another cluster has got the address
  const fetch = await createFetch(options)
  await until(async () => await nodeOf(fetch) === 'n2')
  await fetch.close()
  await until(() => paths.size > 0)
  assert.deepEqual([...paths], ['/livez'])
  await assert.rejects(createFetch({ ...options, members: [elsewhere] }), /correct members/)
})
