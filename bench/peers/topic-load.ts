/** Java producers and consumers that stay connected to a topic. A run fails unless each message arrives just once. */
import { runWarmClass } from './warm-tools.ts'

export interface TopicLoad {
  readonly valueBytes?: number
  /** The values are events in JSON of 115 to 180 bytes, instead of random bytes. */
  readonly isJson?: boolean
  readonly producers?: number
  /** More than one consumer group needs `isJson`. */
  readonly groups?: number
  /** The members of each group. Without any, a message has arrived when it is acknowledged. */
  readonly consumers?: number
  /** 0 sends as fast as the brokers allow. */
  readonly perSecond?: number
  /** Random keys spread the messages over the partitions. */
  readonly hasKeys?: boolean
  /** Each key names one of this many users, so that keys repeat. */
  readonly users?: number
  /** Each message goes to partition 0, once the previous one has arrived. */
  readonly isSerial?: boolean
  readonly producerSettings?: Readonly<Record<string, number | string>>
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

export interface JavaClients extends TopicClients {
  /** In each pass, a consumer without a group reads and verifies everything that these clients have sent. */
  read(passes: number): Promise<Pick<Delivery, 'seconds'>>
}

export const loadDefaults = { valueBytes: 1024, producers: 1, groups: 1, consumers: 0, perSecond: 0, users: 0 }
const meanEventBytes = 145
let loads = 0

export const valueBytesOf = ({ isJson = false, valueBytes = loadDefaults.valueBytes }: TopicLoad): number =>
  isJson ? meanEventBytes : valueBytes

/** Several sets of clients can run at the same time. @param propertiesFile  their settings for TLS and the login */
export async function openJavaClients (
  brokers: readonly string[],
  topic: string,
  { producerSettings, ...load }: TopicLoad,
  propertiesFile?: string
): Promise<JavaClients> {
  const name = `load-${loads++}`
  const call = async (command: string, ...args: string[]): Promise<string> =>
    (await runWarmClass('TopicLoad', [command, name, ...args], 300_000)).stdout
  const options = {
    ...loadDefaults,
    ...load,
    ...producerSettings,
    brokers,
    topic,
    ...propertiesFile !== undefined && { propertiesFile }
  }
  await call('open', ...Object.entries(options).map(pair => pair.join('=')))
  const run = async <Figures>(command: string, count: number): Promise<Figures> => {
    await call(command, String(count))
    // The JVM serves one call at a time, so a call waits only briefly for the end of the run.
    for (;;) {
      const result = await call('await')
      if (result !== '') return JSON.parse(result) as Figures
    }
  }
  return {
    run: async messages => await run('send', messages),
    read: async passes => await run('read', passes),
    close: async () => await call('close')
  }
}
