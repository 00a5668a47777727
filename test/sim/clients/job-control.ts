/**
 * A program that cancels jobs, and puts flows and debounced jobs, all with retry tokens. It awaits no call before the
 * next, holds some first attempts back, and repeats some calls that have had their response.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { jobCancel, jobPut } from '../../../src/protocol/apis/jobs.ts'
import type { JobCalls, JobCallsOptions } from './job-calls.ts'
import type { SimClient } from './sim-client.ts'

type NewJob = RequestToWrite<typeof jobPut>['jobs'][number]

export interface JobControlOptions extends Pick<JobCallsOptions, 'tell'> {
  readonly client: SimClient
  readonly calls: JobCalls
  readonly drawFlow: () => NewJob[]
  /** Returns the id of a job that is not debounced. */
  readonly recent: () => number | undefined
  readonly isStopped: () => boolean
}

const timeoutMs = 10_000
const lateMsMax = 800

export class JobControl {
  readonly #options: JobControlOptions
  #sequence = 0

  constructor (options: JobControlOptions) {
    this.#options = options
  }

  call (): void {
    const { client, drawFlow, recent, tell } = this.#options
    const sequence = ++this.#sequence
    const action = client.pick('cancel', 'cancel', 'flow', 'debounce', 'debounce', 'debounce', 'debounce')
    if (action === 'cancel') {
      return this.#send(jobCancel, { id: recent() ?? 0 }, ({ found }) => {
        tell(invariant => invariant.cancelAcknowledged?.(sequence, found === 'cancelled'))
      })
    }
    const debounceId = action === 'flow' ? undefined : client.pick('a', 'a', 'b')
    const plain = { tube: 'open', priority: 0, ttrMs: 1000, body: Buffer.from('debounced') }
    const jobs: NewJob[] = action === 'flow'
      ? drawFlow().map(job => ({ ...job, ownId: '', keepFailedMs: 300 }))
      : [{ ...plain, debounceId, delayMs: client.pick(0, 0, 200), keepMs: client.pick(0, 500) }]
    this.#send(jobPut, { jobs: jobs.with(-1, { ...jobs.at(-1)!, trace: String(sequence) }) }, ({ ids }) => {
      tell(invariant => invariant.putAcknowledged?.({ sequence, id: ids.at(-1)!, debounceId }))
    })
  }

  #send<A extends typeof jobPut | typeof jobCancel> (
    api: A,
    request: RequestToWrite<A>,
    acknowledged: (response: ResponseToRead<A>) => void
  ): void {
    const { client, calls, isStopped } = this.#options
    const [sequence, startMs] = [this.#sequence, client.world.nowMs]
    const attempt = (): void => {
      const ageMs = Math.floor(client.world.nowMs - startMs)
      if (isStopped() || ageMs > timeoutMs) return
      calls.call(
        client,
        api,
        api.versions[1],
        { ...request, retry: { sender: 'control', sequence, ageMs, timeoutMs } },
        response => {
          const isAcknowledged = (response as { errorCode: number } | undefined)?.errorCode === ErrorCode.NONE
          if (isAcknowledged) acknowledged(response!)
          if (!isAcknowledged || client.below(4) === 0) client.later(client.below(lateMsMax), attempt)
        }
      )
    }
    client.later(client.pick(0, 0, client.below(lateMsMax)), attempt)
  }
}
