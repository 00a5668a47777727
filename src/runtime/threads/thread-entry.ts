/** The entry point of a worker thread that runs actors. An environment variable turns on Node's compile cache. */
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { serveThread } from './serve-thread.ts'

assert(parentPort !== null, 'this module must run in a worker thread')
await serveThread(workerData, parentPort)
