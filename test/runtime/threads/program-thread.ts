/** The entry point of a thread that runs the program of these tests. */
import { serveThread } from '../../../src/runtime/threads/serve-thread.ts'
import { program } from './program.ts'

serveThread(program)
