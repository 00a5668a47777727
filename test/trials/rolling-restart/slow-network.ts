/** Puts a proxy before each broker, which can limit the bytes that all its peers together send to it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../../support/ports.ts'
import { type Network, openNetwork, type Place } from '../../support/network.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'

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
  const proxies: OutageProxy[] = []
  for (const [index, place] of plain.places.entries()) {
    const proxy = new OutageProxy(Number(place.raftAddress.split(':')[1]))
    let freeAt = 0
    proxy.onRequest = ({ length }) => {
      const now = performance.now()
      freeAt = Math.max(freeAt, now - burstMs) + 1000 * length / rates[index]!
      return freeAt > now ? sleep(freeAt - now) : undefined
    }
    await proxy.listen(await freePort())
    proxies.push(proxy)
    places.push({ ...place, toldRaftAddress: proxy.address })
  }
  const close = async (): Promise<void> => proxies.forEach(proxy => proxy.close())
  return { ...plain, places, rates, close }
}
