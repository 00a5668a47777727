/** Puts a proxy before each broker, which can limit the bytes that all its peers together send to it. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../../ports.ts'
import { type Network, openNetwork, type Place } from '../../support/network.ts'

/** A link makes up for a timer that is this late. */
const burstMs = 20

export interface SlowNetwork extends Network {
  /** By broker, the bytes per second that reach it. The test may change them at any time. */
  readonly rates: number[]
}

export async function openSlowNetwork (brokers: number): Promise<SlowNetwork> {
  const plain = await openNetwork('plain', brokers)
  const rates = plain.places.map(() => Infinity)
  const places: Place[] = []
  const servers = new AsyncDisposableStack()
  const sockets = new Set<Socket>()
  for (const [index, place] of plain.places.entries()) {
    let freeAt = 0
    const pace = async function* (source: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
      for await (const bytes of source) {
        const now = performance.now()
        freeAt = Math.max(freeAt, now - burstMs) + 1000 * bytes.length / rates[index]!
        if (freeAt > now) await sleep(freeAt - now)
        yield bytes
      }
    }
    const server = servers.use(createServer({ noDelay: true }, near => {
      const far = connect({ host: '127.0.0.1', port: Number(place.raftAddress.split(':')[1]), noDelay: true })
      const end = (): void => {
        sockets.delete(near.destroy())
        far.destroy()
      }
      sockets.add(near)
      pipeline(near, pace, far, end)
      far.on('error', end).on('close', end).pipe(near.on('error', end))
    }))
    const port = await freePort()
    await once(server.listen(port, '127.0.0.1'), 'listening')
    places.push({ ...place, toldRaftAddress: `127.0.0.1:${port}` })
  }
  const close = async (): Promise<void> => {
    for (const socket of sockets) socket.destroy()
    await servers.disposeAsync()
  }
  return { ...plain, places, rates, close }
}
