/** Java producers and consumers that stay connected to a topic. A run fails unless each message arrives just once. */
import { runWarmClass } from './warm-tools.ts'

export interface TopicLoad {
  readonly valueBytes?: number
  readonly producers?: number
  /** The members of one group. Without any, a message has arrived when it is acknowledged. */
  readonly consumers?: number
  /** 0 sends as fast as the brokers allow. */
  readonly perSecond?: number
  /** Random keys spread the messages over the partitions. */
  readonly hasKeys?: boolean
  /** Each message goes to partition 0, once the previous one has arrived. */
  readonly isSerial?: boolean
  readonly producerSettings?: Readonly<Record<string, number>>
}

export interface Delivery {
  readonly seconds: number
  /** The milliseconds until a message arrived. */
  readonly p50: number
  readonly p99: number
  /** What all the clients sent and received. */
  readonly networkBytes: number
}

export interface TopicClients {
  run(messages: number): Promise<Delivery>
  close(): Promise<unknown>
}

export const loadDefaults = { valueBytes: 1024, producers: 1, consumers: 0, perSecond: 0 }
let loads = 0

/** Several sets of clients can run at the same time. @param caFile  with this, they use TLS */
export async function openJavaClients (
  brokers: readonly string[],
  topic: string,
  { producerSettings, ...load }: TopicLoad,
  caFile?: string
): Promise<TopicClients> {
  const name = `load-${loads++}`
  const call = async (command: string, ...args: string[]): Promise<string> =>
    (await runWarmClass('TopicLoad', [command, name, ...args], 300_000)).stdout
  const options = {
    ...loadDefaults,
    ...load,
    ...producerSettings,
    brokers,
    topic,
    ...caFile !== undefined && { caFile }
  }
  await call('open', ...Object.entries(options).map(pair => pair.join('=')))
  return {
    run: async messages => {
      await call('start', String(messages))
      // The JVM serves one call at a time, so a call waits only briefly for the end of the run.
      for (;;) {
        const result = await call('await')
        if (result !== '') return JSON.parse(result) as Delivery
      }
    },
    close: async () => await call('close')
  }
}
