// The service of TestLibraries in Express. LIBRARY is the directory of the package stead. Without a sidecar, the state is in a Map.
const express = require('express')
const session = require('express-session')

/** @typedef {{ count: number, items: object[] }} Value */
/** @typedef {import('express').Request} Request */

const { LIBRARY, ADDRESS = '', MEMBERS, STEAD_SIDECAR } = process.env
const stead = STEAD_SIDECAR ? require(`${LIBRARY}`) : undefined
const fetching = MEMBERS ? require(`${LIBRARY}/client`).createFetch({ members: [MEMBERS] }) : fetch

/** @type {(value: Value, amount: number) => void} */
function check(value, amount) {
  if (value.count + amount < 0) throw new RangeError('refused')
}

/** @type {(value: Value, amount: number) => void} */
function apply(value, amount) {
  check(value, amount) // for a release that takes no check
  value.count += amount
}

const counters = stead?.records(apply, { count: 0, items: [] }, { check })
const store = stead ? new (require(`${LIBRARY}/express-session`).SessionStore)() : undefined
const states = new Map(), timers = new Map()

/** @param {Request} request A key whose name begins with "record" has records. */
function open(request) {
  const key = String(request.params.key)
  if (stead) return (key.startsWith('record') ? counters : stead).open(request)
  return states.getOrInsertComputed(key, () => ({ value: { count: 0, items: [] }, /** @param {number} amount */ add(amount) { apply(this.value, amount) } }))
}

/** @type {(request: Request) => Value} */
const filled = request => ({ count: 0, items: Array.from({ length: Number(request.query.items) }, (_, i) => ({ from: 'ann', text: `hello, this is message ${i}` })) })
/** @type {(value: Value) => string} */
const summary = value => `${value.count} ${value.items.length}`

const app = express()
app.post('/keys/:key/fill', async (request, response) => {
  const state = await open(request)
  state.value = filled(request)
  response.end(summary(state.value))
})
app.get('/keys/:key/read', async (request, response) => {
  response.end(summary(stead?.read ? await stead.read(request) : (await open(request)).value))
})
app.post('/keys/:key/write', async (request, response) => {
  const { value } = await open(request)
  value.count++
  response.end(summary(value))
})
app.post('/keys/:key/record', async (request, response) => {
  const state = await open(request)
  state.add(1)
  response.end(summary(state.value))
})
app.post('/keys/:key/refusal', async (request, response) => {
  const state = await open(request)
  try {
    state.add(-1)
  } catch (error) {
    response.status(error instanceof RangeError ? 409 : 500)
  }
  response.end()
})
app.post('/keys/:key/alarm', async (request, response) => {
  const { key } = request.params
  if (stead) {
    await stead.schedule(request, 'expire', `/keys/${key}/write`, { after: 900 })
  } else {
    clearTimeout(timers.get(key))
    timers.set(key, setTimeout(() => states.delete(key), 900_000))
  }
  response.end()
})
app.post('/keys/:key/session', session({ store, secret: 'for a benchmark', resave: false, saveUninitialized: false }), (request, response) => {
  const own = /** @type {typeof request.session & Value} */ (request.session)
  Object.assign(own, request.query.items ? filled(request) : { count: own.count + 1 })
  response.end(summary(own))
})
// Gets a URL several times, and responds with the last body.
app.post('/call', async (request, response) => {
  const get = await fetching
  let body
  for (let i = 0; i < Number(request.query.times); i++) body = await (await get(String(request.query.url))).text()
  response.end(body)
})

const [host, port] = ADDRESS.split(':')
app.listen(Number(port), host)
