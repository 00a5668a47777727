/** The entry point of a reactor thread. The thread gets the compile cache through its environment. */
import { parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../base/assert.ts'
import { serveThread } from './serve-thread.ts'

assert(parentPort !== null, 'this module must run in a worker thread')
await serveThread(workerData, parentPort)
