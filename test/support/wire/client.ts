/** One connection to a Kafka-protocol server for what comes before and after a load: one request at a time. */
import type { Socket } from 'node:net'
import {
  apiVersionsRequest,
  createTopicRequest,
  deleteTopicRequest,
  findCoordinatorRequest,
  listOffsetsRequest,
  metadataRequest,
  offsetFetchRequest,
  Reader,
  topicSettingRequest
} from './wire.ts'
import { connectTo, type Login } from './login.ts'
import { until } from '../until.ts'

export class Client {
  readonly #socket: Socket
  #received = Buffer.alloc(0)
  #resolve: ((reader: Reader) => void) | undefined
  #reject: ((error: Error) => void) | undefined

  private constructor (port: number, login: Login | undefined, connected: () => void) {
    const callback = (count: number, buffer: Uint8Array): boolean => {
      this.#handleBytes(buffer.subarray(0, count))
      return true
    }
    this.#socket = connectTo(port, login, { buffer: Buffer.alloc(64 * 1024), callback }, connected)
    this.#socket.on('error', error => this.#reject?.(error))
    this.#socket.on('close', () => this.#reject?.(new Error('the server closed the connection')))
  }

  static async connect (port: number, login?: Login): Promise<Client> {
    return await new Promise((resolve, reject) => {
      const client: Client = new Client(port, login, () => resolve(client))
      client.#reject = reject
    })
  }

  #handleBytes (bytes: Uint8Array): void {
    this.#received = Buffer.concat([this.#received, bytes])
    if (this.#received.length < 4) return
    const size = this.#received.readInt32BE(0) + 4
    if (this.#received.length < size) return
    const frame = this.#received.subarray(0, size)
    this.#received = this.#received.subarray(size)
    this.#resolve?.(new Reader(frame, 8))
  }

  /**
   * Sends a frame and returns a reader after the correlation id of its answer. @throws after 40 s, or when the
   * connection ends
   */
  async call (frame: Uint8Array): Promise<Reader> {
    let timer: NodeJS.Timeout | undefined
    try {
      return await new Promise<Reader>((resolve, reject) => {
        this.#resolve = resolve
        this.#reject = reject
        // Its answer may still come and would be taken for the next one's: the connection is of no use any more.
        timer = setTimeout(() => {
          reject(new Error('no answer within 40 s'))
          this.#socket.destroy()
        }, 40_000)
        this.#socket.write(frame)
      })
    } finally {
      clearTimeout(timer)
      this.#resolve = this.#reject = undefined
    }
  }

  close (): void {
    this.#socket.destroy()
  }

  /** Whether it answers ApiVersions and Metadata without an error: then a client can work. */
  async ready (): Promise<boolean> {
    if ((await this.call(apiVersionsRequest())).int16() !== 0) return false
    const metadata = await this.call(metadataRequest([]))
    metadata.int32()
    return metadata.list(() => {
      metadata.int32()
      metadata.string()
      metadata.int32()
      metadata.string()
    }).length > 0
  }

  /** Creates a topic and waits until each partition has a leader; one that is there already is left as it is. */
  async createTopic (
    topic: string,
    partitions: number,
    settings: Readonly<Record<string, string>> = {}
  ): Promise<void> {
    const created = await this.call(createTopicRequest(topic, partitions, settings))
    created.int32()
    created.list(() => {
      created.string()
      const error = created.int16()
      const message = created.string()
      if (error !== 0 && error !== 36) throw new Error(`topic ${topic}: error ${error} ${message ?? ''}`)
    })
    // A leader that is named may still be taking over: it is there when it tells its offsets.
    await until(async () =>
      Object.keys(await this.leaderPorts(topic)).length === partitions &&
      await this.offsets(topic, partitions, -1).then(() => true, () => false), `topic ${topic} has leaders`)
  }

  async deleteTopic (topic: string): Promise<void> {
    await this.call(deleteTopicRequest(topic))
  }

  /** On this machine, where clients find each partition's leader; empty where there is none yet. */
  async leaderPorts (topic: string): Promise<number[]> {
    const metadata = await this.call(metadataRequest([topic]))
    metadata.int32()
    const brokers = new Map(metadata.list(() => {
      const id = metadata.int32()
      metadata.string()
      const port = metadata.int32()
      metadata.string()
      return [id, port] as const
    }))
    metadata.string()
    metadata.int32()
    const ports: number[] = []
    metadata.list(() => {
      const error = metadata.int16()
      metadata.string()
      metadata.int8()
      metadata.list(() => {
        const partitionError = metadata.int16()
        const partition = metadata.int32()
        const leader = metadata.int32()
        metadata.list(() => metadata.int32())
        metadata.list(() => metadata.int32())
        if (error === 0 && partitionError === 0 && leader >= 0) ports[partition] = brokers.get(leader)!
      })
    })
    return ports
  }

  /** The start (-2) or end (-1) offsets of partitions 0 to `partitions` - 1. */
  async offsets (topic: string, partitions: number, timestamp: -1 | -2): Promise<number[]> {
    const reader = await this.call(
      listOffsetsRequest(topic, Array.from({ length: partitions }, (_, index) => index), timestamp)
    )
    const offsets: number[] = []
    reader.list(() => {
      reader.string()
      reader.list(() => {
        const index = reader.int32()
        const error = reader.int16()
        reader.int64()
        offsets[index] = reader.int64()
        if (error !== 0) throw new Error(`offsets of ${topic}-${index}: error ${error}`)
      })
    })
    return offsets
  }

  /** Changes a setting of a topic that is there. */
  async setTopic (topic: string, name: string, value: string): Promise<void> {
    const reader = await this.call(topicSettingRequest(topic, name, value))
    reader.int32()
    reader.list(() => {
      const error = reader.int16()
      if (error !== 0) throw new Error(`${name} of ${topic}: error ${error} ${reader.string() ?? ''}`)
    })
  }

  /** Waits until the groups' coordinator answers: the first who asks for one has its topic made. */
  async groupsReady (groupIds: readonly string[], topic: string): Promise<void> {
    for (const groupId of groupIds) {
      await until(async () => {
        const found = await this.call(findCoordinatorRequest(groupId))
        found.int32()
        return found.int16() === 0 && await this.committedOffset(groupId, topic).then(() => true, () => false)
      }, `group ${groupId} has a coordinator`)
    }
  }

  /** As {@link groupsReady}, for the coordinator of a transactional id. */
  async transactionsReady (transactionalId: string): Promise<void> {
    await until(async () => {
      const found = await this.call(findCoordinatorRequest(transactionalId, 'transaction'))
      found.int32()
      return found.int16() === 0
    }, 'transactions have a coordinator')
  }

  /** What the group has committed in partition 0; -1: nothing. */
  async committedOffset (groupId: string, topic: string): Promise<number> {
    const reader = await this.call(offsetFetchRequest(groupId, topic, 0))
    reader.int32()
    let offset = -1
    reader.list(() => {
      reader.string()
      reader.list(() => {
        reader.int32()
        offset = reader.int64()
        reader.int32()
        reader.string()
        const error = reader.int16()
        if (error !== 0) throw new Error(`offsets of ${groupId}: error ${error}`)
      })
    })
    const error = reader.int16()
    if (error !== 0) throw new Error(`offsets of ${groupId}: error ${error}`)
    return offset
  }
}
