'use strict'
const { Exchange } = require('./exchange')
const { Router } = require('./router')

/**
 * Returns a fetch that sends requests to the nodes of a cluster.
 * @param {import('./index').ClientOptions} options
 * @returns {Promise<import('./index').ClientFetch>}
 */
async function createFetch(options) {
  const router = new Router(options)
  await router.follower.start()
  return Object.assign(
    async (/** @type {RequestInfo | URL} */ input, /** @type {import('./index').ClientRequestInit | undefined} */ init) =>
      (await Exchange.begin(router, input, init)).finish(),
    { close: () => router.close() },
  )
}

module.exports = { createFetch }
