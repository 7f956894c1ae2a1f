'use strict'
// The state of a sharding key, in the memory of this process and replicated by the sidecar; and requests that the key gets later.
const { schedule, unschedule } = require('./alarms')
const { records } = require('./records')
const { middleware, open, read } = require('./requests')

module.exports = { open, read, middleware, records, schedule, unschedule }
