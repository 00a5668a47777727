/** Outages on real sockets: a broker behind a proxy, and a blocked event loop. */
import type { Test } from 'tap'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import { openBroker } from '../broker/kit.ts'
import { OutageProxy } from '../support/outage-proxy.ts'

/** A broker in this process that advertises the address of a proxy, so that all traffic of its clients passes there. */
export async function openProxiedBroker (
  t: Test,
  options: BrokerOptions = {}
): Promise<{ broker: Broker, proxy: OutageProxy }> {
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, { advertisedAddr: '127.0.0.1', advertisedPort: proxy.port, ...options })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  return { broker, proxy }
}

/** Blocks the event loop as synchronous work does, but without using the CPU. A broker on this thread stops as well. */
export function blockEventLoop (ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}
