/** A log that is read with BackupRead. */
import type { Offset, Term } from '../../base/ids.ts'
import { cutLimits } from '../../domain/cut-steps.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import type { backupRead } from '../../protocol/apis/backup-read.ts'
import type { LogRead, LogSource, LogStatus } from '../source.ts'
import { Unavailable } from './brokers.ts'

/** Sends a read to the right replica, with retries. */
export type SendRead = (
  range: Omit<RequestToWrite<typeof backupRead>, 'cutId' | 'topicId' | 'partition'>
) => Promise<ResponseToRead<typeof backupRead>>

export class RemoteLog implements LogSource {
  readonly #send: SendRead

  /** @param name  names the log in errors */
  constructor (name: string, send: SendRead) {
    this.#send = async range =>
      await send(range).catch((error: unknown) => {
        throw error instanceof Unavailable ? new Unavailable(`cannot read ${name}: ${error.message}`) : error
      })
  }

  async status (): Promise<LogStatus> {
    return await this.read(0, 0, 0)
  }

  async termAt (offset: Offset): Promise<Term | undefined> {
    return (await this.read(offset + 1, 0, 0)).previousTerm
  }

  async read (offset: number, wantedEnd: number, maxBytes: number): Promise<LogRead> {
    const response = await this.#send({ offset, end: wantedEnd, maxBytes })
    const { firstOffset, end, bytes, cleanEnd, purgeEnd, data: batches } = response
    const previousTerm = response.previousTerm < 0 ? undefined : response.previousTerm
    return { firstOffset, end, bytes, cleanEnd, purgeEnd, batches, previousTerm } as LogRead
  }

  /** Downloads the snapshot of the replica's hold. */
  async snapshot (): Promise<Uint8Array> {
    const pieces: Uint8Array[] = []
    for (let offset = 0;;) {
      const { data, bytes } = await this.#send({ isSnapshot: true, offset, maxBytes: cutLimits.pieceBytesMax })
      pieces.push(data)
      offset += data.length
      if (offset >= bytes) return Buffer.concat(pieces)
    }
  }
}
