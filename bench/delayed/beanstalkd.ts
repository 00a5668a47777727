/** beanstalkd from Debian, with its log of jobs on the disk, never synced. Its delays are whole seconds. */
import { startBeanstalkd } from '../peers/beanstalkd.ts'
import { Pipeline } from '../../test/support/wire/pipeline.ts'
import type { DelayedQueue, MessageId, QueueOptions } from './queue.ts'

const consumers = 16
const ttrSeconds = 600

/** A line, and behind some of them as many bytes as the line ends with, and a line's end. */
export function endOfResponse (bytes: Buffer, at: number): number {
  const lineEnd = bytes.indexOf(0x0d, at)
  if (lineEnd === -1 || lineEnd + 2 > bytes.length) return -1
  // RESERVED, OK
  if (bytes[at] !== 0x52 && bytes[at] !== 0x4f) return lineEnd + 2
  const size = Number(bytes.toString('latin1', bytes.lastIndexOf(0x20, lineEnd) + 1, lineEnd))
  const end = lineEnd + 2 + size + 2
  return end > bytes.length ? -1 : end
}

export async function openBeanstalkd ({ valueBytes }: QueueOptions): Promise<DelayedQueue> {
  let beanstalkd = await startBeanstalkd('os')
  let connection = await Pipeline.connect(beanstalkd.port, endOfResponse)
  const taking: Pipeline[] = []
  const filler = Buffer.alloc(valueBytes - 8, 0x61)
  const countOf = async (ids: readonly MessageId[], command: string, wanted: RegExp): Promise<number> => {
    const responses = await Promise.all(ids.map(async id => await connection.ask(Buffer.from(`${command} ${id}\r\n`))))
    return responses.filter(response => wanted.test(response.toString('latin1'))).length
  }
  return {
    name: 'beanstalkd',
    get server () {
      return beanstalkd.server
    },
    putMessages: 1000,
    putsMax: 4,
    put: async (first, count, dues) => {
      const now = Date.now()
      const responses: Array<Promise<Buffer>> = []
      for (let mark = first; mark < first + count; mark++) {
        const seconds = Math.max(0, Math.round((dues[mark]! - now) / 1000))
        dues[mark] = now + 1000 * seconds
        responses.push(
          connection.ask(
            Buffer.from(`put 0 ${seconds} ${ttrSeconds} ${valueBytes}\r\n${String(mark).padStart(8, '0')}`),
            filler,
            Buffer.from('\r\n')
          )
        )
      }
      return (await Promise.all(responses)).map(response => {
        const line = response.toString('latin1')
        if (!line.startsWith('INSERTED ')) throw new Error(`beanstalkd: ${line}`)
        return Number(line.slice(9))
      })
    },
    consume: async arrived => {
      for (let i = 0; i < consumers; i++) {
        const own = await Pipeline.connect(beanstalkd.port, endOfResponse)
        taking.push(own)
        const take = async (): Promise<void> => {
          for (let reserved = own.ask(Buffer.from('reserve\r\n'));;) {
            const response = await reserved
            const valueAt = response.indexOf(0x0a) + 1
            arrived(Number(response.toString('latin1', valueAt, valueAt + 8)))
            const deleted = own.ask(
              Buffer.from(`delete ${response.toString('latin1', 9, response.indexOf(0x20, 9))}\r\n`)
            )
            reserved = own.ask(Buffer.from('reserve\r\n'))
            reserved.catch(() => {})
            await deleted
          }
        }
        // It ends with its connection.
        take().catch(() => {})
      }
    },
    query: async ids => await countOf(ids, 'stats-job', /state: delayed/),
    cancel: async ids => await countOf(ids, 'delete', /^DELETED/),
    pending: async () =>
      Number(
        /current-jobs-delayed: (\d+)/.exec((await connection.ask(Buffer.from('stats\r\n'))).toString('latin1'))![1]
      ),
    restart: async signal => {
      connection.close()
      await beanstalkd.stop(signal)
      beanstalkd = await startBeanstalkd('os', true)
      connection = await Pipeline.connect(beanstalkd.port, endOfResponse)
    },
    stop: async () => {
      for (const own of [connection, ...taking]) own.close()
      await beanstalkd.stop()
    }
  }
}
