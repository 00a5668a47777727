/** Keeps the job bodies of a reply until the response is sent, because the reply's memory is reused before that. */
import type { JobsClaimed } from '../../../../actors/partition/jobs/messages.ts'
import type { Lender } from '../../../connection.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Work } from '../../session.ts'
import { copyOf } from './job-leader.ts'

/** The smallest of the thread's read buffers. A shorter body would waste most of one. */
const leasedBytesMin = 16 * 1024

export class CopiedBodies implements Work {
  readonly #reader: RequestContext['reader']
  readonly #leases: Lender[] = []

  constructor (reader: RequestContext['reader']) {
    this.#reader = reader
  }

  of (reply: JobsClaimed): JobsClaimed {
    return { ...reply, jobs: reply.jobs.map(job => ({ ...job, body: this.#copy(job.body) })) }
  }

  #copy (body: Uint8Array): Uint8Array {
    const lease = body.length < leasedBytesMin ? undefined : this.#reader.copy(body)
    if (lease === undefined) return copyOf(body)
    this.#leases.push(lease)
    return lease.bytes
  }

  release (): void {
    for (const lease of this.#leases.splice(0)) lease.release()
  }

  abandoned (): void {}
}
