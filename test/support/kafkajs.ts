/**
 * kafkajs for all tests, with one correction. Version 2.2.4 sets a timer for the end of a connection's throttling even
 * if it is not throttled. The delay is then negative, so Node.js prints a warning, and the timer fires and is set again
 * every millisecond for as long as the connection is open.
 */
import { createRequire } from 'node:module'

export * from 'kafkajs'
export { default } from 'kafkajs'

interface RequestQueue {
  readonly pending: readonly unknown[]
  scheduleCheckPendingRequests: (this: RequestQueue) => void
}

const { prototype } = createRequire(import.meta.url)('kafkajs/src/network/requestQueue') as { prototype: RequestQueue }
const schedule = prototype.scheduleCheckPendingRequests

// The timer only sends requests that wait, and every request that must wait calls this method.
prototype.scheduleCheckPendingRequests = function () {
  if (this.pending.length > 0) schedule.call(this)
}
