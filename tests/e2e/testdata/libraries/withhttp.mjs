// node:http has no error handling, so the program calls undo, as the README says.
import { createServer } from 'node:http'
import * as stead from '../../../../api/js/index.js'
import { openState, takeSteps } from './steps.mjs'

createServer(async (request, response) => {
  if (request.url === '/') return response.end('no key')
  try {
    const body = await takeSteps(request, response, async () => (await stead.open(request)).value)
    return response.end(body)
  } catch (error) {
    const state = await openState(request)
    if (error.step !== 'redirect') state.undo()
    return response.headersSent ? response.destroy() : response.writeHead(error.status ?? 500).end()
  }
}).listen(Number(process.argv.at(-1)), '127.0.0.1')
