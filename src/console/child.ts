/** Runs the console's process, which serves the connections that the broker passes on, and ends with it. */
import type { Socket } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import type { ConsoleNews, ConsoleStart } from '../security/delegation.ts'
import { type Apps, ConsoleServer } from './server.ts'

/**
 * This leaves the process a tenth of a core that a thread of the broker wants too. The lowest priority would leave it a
 * seventieth, and the console of an overloaded broker would not load.
 */
const niceness = 10

export function serveBroker (apps: Apps): void {
  const tell = (news: ConsoleNews): unknown => process.send!(news, () => {})
  process.on('disconnect', () => process.exit())
  // A terminal's Ctrl-C reaches this process too, but open requests may finish while the broker stops.
  process.on('SIGINT', () => {})
  // One request's forgotten promise must not end the others.
  process.on('unhandledRejection', error => console.error('ringmq: console:', error))
  process.once('message', ({ key, idleMs }: ConsoleStart) => {
    const server = new ConsoleServer(apps, key)
    let [connections, open] = [0, 0]
    const idle = setTimeout(() => open === 0 && tell({ kind: 'idle', connections }), idleMs)
    process.on('message', (_message, socket?: Socket) => {
      connections++
      idle.refresh()
      // The socket is missing if this process had no descriptor for it.
      if (socket === undefined) return
      open++
      server.accept(socket.once('close', () => {
        open--
        idle.refresh()
      }))
    })
  })
  try {
    setPriority(Math.min(19, getPriority() + niceness))
  } catch {
    // Some sandboxes forbid the call.
  }
  tell({ kind: 'ready' })
}
