/** The web console's child process. It serves the connections that the broker hands over, and exits with the broker. */
import type { Socket } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import type { ConsoleNews, ConsoleStart } from '../security/delegation.ts'
import { type Apps, ConsoleServer } from './server.ts'

/**
 * How far the console's process lowers its CPU priority. It then gets a tenth of a core that it shares with a busy
 * broker thread. At the lowest priority it would get a seventieth, and would not load on an overloaded broker.
 */
const niceness = 10

export function serveBroker (apps: Apps): void {
  const tell = (news: ConsoleNews): unknown => process.send!(news, () => {})
  process.on('disconnect', () => process.exit())
  // Ignore a terminal's Ctrl-C, which reaches this process too, so open requests can finish while the broker stops.
  process.on('SIGINT', () => {})
  // An unhandled rejection in one request must not crash the process and so end all other requests.
  process.on('unhandledRejection', error => console.error('ringmq: console:', error))
  process.once('message', ({ key, idleMs, registry }: ConsoleStart) => {
    const server = new ConsoleServer(apps, key, registry)
    let [connections, open] = [0, 0]
    const idle = setTimeout(() => open === 0 && tell({ kind: 'idle', connections }), idleMs)
    process.on('message', (_message, socket?: Socket) => {
      connections++
      idle.refresh()
      // The socket is missing if this process had no free file descriptor to receive it.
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
    // Some sandboxes forbid changing the priority, so the process keeps the one it has.
  }
  tell({ kind: 'ready' })
}
