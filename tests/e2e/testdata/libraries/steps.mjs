// What the services for Node.js have in common: they take the steps that librarycases_test.go describes.
import * as stead from '../../../../api/js/index.js'

/** @typedef {import('node:http').IncomingMessage} Request */
/** @typedef {{amount?: number, extra?: unknown, step?: string}} Change */

/**
 * @param {any} value
 * @param {Change} record
 */
function apply(value, record) {
  value.paid = (value.paid ?? 0) + (record.amount ?? 0)
  value.extra = record.extra
  if (record.step === 'half') throw new Error('the record is half applied')
}

const records = stead.records(apply, {}, {
  check(value, record) {
    if (record.step === 'refuse') throw new Error('the record is refused')
    if (record.step === 'meddle') value.paid++
  },
})

/** @type {unknown[]} */
const cycle = []
cycle.push(cycle)

/** @type {Record<string, () => Change>} */
const changes = {
  pay: () => ({ amount: 1 }),
  infinity: () => ({ amount: Infinity }),
  date: () => ({ extra: new Date() }),
  cycle: () => ({ extra: cycle }),
  large: () => ({ extra: 'x'.repeat(17e6) }),
}

/** @type {Record<string, number>} the status that the error of a step leads to */
const failures = { raise: 500, abort: 409, handled: 422, redirect: 303 }

/**
 * Takes the steps of a request, and returns the body.
 * @param {Request} request
 * @param {import('node:http').ServerResponse} response
 * @param {() => any} wholeValue returns the value of a state without records
 */
export async function takeSteps(request, response, wholeValue) {
  const steps = request.url.split('/')[3].split(',')
  const hasRecords = request.url.includes('/records/')
  const state = hasRecords ? await records.open(request) : undefined
  for (const step of steps) {
    if (step in failures) throw Object.assign(new Error('the handler fails'), { step, status: failures[step] })
    if (step in changes && hasRecords) state.add(changes[step]())
    else if (step in changes) apply(await wholeValue(), changes[step]())
    else if (step === 'save' || step === 'undo') await (await openState(request))[step]()
    else if (step === 'read') await (hasRecords || stead.read(request))
    else if (step === 'scribble') (await stead.read(request)).paid++
    else if (step === 'begin') await begin(request, response)
    else if (Number(step)) response.statusCode = Number(step)
    else await Promise.resolve({ step, amount: 1 }).then((record) => state.add(record)).catch(() => {})
  }
  if (hasRecords) return String(state.value.paid ?? 0)
  const value = await (steps.at(-1) === 'read' ? stead.read(request) : wholeValue())
  return String(value.paid ?? 0)
}

/** @param {Request} request */
export function openState(request) { return request.url.includes('/records/') ? records.open(request) : stead.open(request) }

/**
 * @param {Request} request
 * @param {import('node:http').ServerResponse} response
 */
async function begin(request, response) {
  await openState(request)
  response.write('begun ')
}
