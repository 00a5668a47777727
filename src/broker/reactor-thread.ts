/** The entry point of a reactor thread. Its imports are static, so that the build can put them into one file. */
import { serveThread } from '../runtime/threads/serve-thread.ts'
import { reactorProgram } from './reactor.ts'
import { nodeIo } from './reactor/reactor-io.ts'

serveThread(reactorProgram(nodeIo))
