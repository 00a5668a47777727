/** Starts a broker in this process for the conformance tests, so that they can move its time. */
import type { Test } from 'tap'
import { type Clock, systemClock } from '../../src/base/clock.ts'
import { BrokerStorage } from '../../src/jobs/broker/broker-storage.ts'
import { openBroker } from '../broker/kit.ts'
import { until } from '../support/until.ts'
import type { FeatureSubject } from './features/kit.ts'

/** How far this process's monotonic clock was moved ahead: TTRs follow it. */
let aheadMs = 0
;(systemClock as { -readonly [Name in keyof Clock]: Clock[Name] }).monotonicMs = () => performance.now() + aheadMs

export async function openStorage (t: Test, brokers: string | string[]): Promise<BrokerStorage> {
  const storage = new BrokerStorage({ brokers })
  t.teardown(async () => await storage.close())
  await storage.open()
  return storage
}

export async function startBroker (t: Test): Promise<FeatureSubject> {
  const broker = await openBroker(t, { clock: 'manual', connectionIdleTimeoutMs: '365d' })
  const connect = async (): Promise<BrokerStorage> => await openStorage(t, broker.address)
  const observer = await connect()
  const isOverdue = async (topic: string): Promise<boolean> =>
    (await observer.first(topic, 'reserved', 1))[0]?.remainingMs === 0
  return {
    connect,
    advance: async ms => {
      aheadMs += ms
      await broker.clock.jump(ms)
      const topics = [...(await observer.counts()).keys()]
      await until(
        async () => !(await Promise.all(topics.map(isOverdue))).includes(true),
        'reservations whose time is over have ended'
      )
    },
    putBack: async () => {},
    wallMs: () => broker.clock.now,
    isPersistent: true
  }
}
