/** The entry point of a worker thread that runs actors. Node's compile cache is enabled through its environment. */
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { serveThread } from './serve-thread.ts'

assert(parentPort !== null, 'this module must run in a worker thread')
await serveThread(workerData, parentPort)
