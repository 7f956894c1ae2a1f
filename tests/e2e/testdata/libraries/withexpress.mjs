import { createRequire } from 'node:module'
import * as stead from '../../../../api/js/index.js'
import { takeSteps } from './steps.mjs'

const require = createRequire(new URL('../../../../api/js/', import.meta.url))
const app = require('express')().set('env', 'test')

if (process.argv.includes('compression')) app.use(require('compression')({ threshold: 0, filter: () => true }))
app.use((request, response, next) => request.url.includes('/records/') ? next() : stead.middleware(request, response, next))
app.get('/', (_request, response) => response.send('no key'))
app.use(async (request, response) => {
  const body = await takeSteps(request, response, () => request.state)
  return response.headersSent ? response.end(body) : response.send(body)
})
app.use((error, _request, response, next) => {
  if (error.step === 'handled') response.sendStatus(422)
  else if (error.step === 'redirect') response.redirect(303, '/')
  else next(error)
})
app.listen(Number(process.argv.at(-1)), '127.0.0.1')
