/** Each kind of worker behind one interface. A worker runs until its client is closed. */
import type { ConsumedMessage, Duration, RingMQ, WorkContext } from '../../../src/index.ts'
import { Task } from '../../../src/jobs/index.ts'

export interface WorkerOptions {
  /** Names the topic or tube, and the group. */
  readonly name: string
  readonly timeout: Duration | undefined
  /** Works on one message or job, and returns false if it has left that undone. */
  readonly work: (id: number, cutoff: AbortSignal) => Promise<boolean>
}

type Worker = (client: RingMQ, options: WorkerOptions) => Promise<unknown>

const concurrency = 3
/** On a busy machine, a quick handler can time out too. */
const retries = 100
const onError = (): void => {}
const idOf = ({ value }: ConsumedMessage): number => Number(value)
const groupOf = (name: string) => ({ group: name, topics: [name], retries, onError })
const each = ({ work }: WorkerOptions) => (message: ConsumedMessage, { cutoff }: WorkContext) =>
  work(idOf(message), cutoff)

/** A transactional consumer's work counts only when it is committed to this topic. */
export const outputOf = (name: string): string => `${name}-out`

export const workers = {
  each: async (client, options) =>
    await client.consumer(groupOf(options.name)).forEach(each(options), { concurrency, orderBy: 'key' }),

  batches: async (client, { name, work }) =>
    await client.consumer({ ...groupOf(name), maxMessages: 4 }).run(async (messages, { cutoff }) => {
      for (const message of messages) if (!await work(idOf(message), cutoff)) return
    }),

  transactional: async (client, { name, timeout, work }) =>
    await client.transactionalConsumer({ ...groupOf(name), maxMessages: 4, timeout, transactionalId: name })
      .forEach(async (message, transaction, { cutoff }) => {
        if (await work(idOf(message), cutoff)) await transaction.send({ topic: outputOf(name), value: message.value })
      }),

  retrying: async (client, options) =>
    await client.retryingConsumer({ ...groupOf(options.name), timeout: options.timeout, backOff: '1ms' })
      .forEach(each(options), { concurrency }),

  share: async (client, options) =>
    await client.shareConsumer({ ...groupOf(options.name), timeout: options.timeout, backOff: '1ms' })
      .forEach(each(options), { concurrency }),

  async task (client, { name: topic, timeout, work }) {
    const handler = (id: number, { cutoff }: WorkContext): Promise<boolean> => work(id, cutoff)
    new Task(client.jobs(), { topic, timeout, retries, backOff: '1ms', concurrency, onError, handler }).start()
  }
} satisfies Record<string, Worker>

export type Kind = keyof typeof workers
