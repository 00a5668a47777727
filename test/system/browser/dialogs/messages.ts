/** What the cases do as a program that writes and reads. */
import type { RingMQ } from '../../../../src/index.ts'

export const send = async (client: RingMQ, topic: string, ...values: string[]) =>
  await client.producer().sendBatch(values.map(value => ({ topic, value })))

export const valuesIn = async (client: RingMQ, topic: string): Promise<string[]> =>
  (await Array.fromAsync(client.reader({ topic, until: 'end' }))).map(({ value }) => String(value))
