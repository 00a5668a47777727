/** The context of one attempt in a retrying consumer. Its members are own properties, so that a program can copy it. */
import type { Postponement, RetryContext } from '../attempts/postponement.ts'
import type { PartitionHandlers } from '../consumer/partition-handlers.ts'

export class AttemptContext implements RetryContext {
  readonly signal: AbortSignal
  readonly abandoned: AbortSignal
  readonly postpone: RetryContext['postpone']
  readonly #over: AbortSignal

  constructor ({ context, over }: PartitionHandlers, { postpone }: Postponement) {
    this.signal = context.signal
    this.abandoned = context.abandoned
    this.postpone = postpone
    this.#over = over
  }

  /** Returns {@link PartitionHandlers.over}, which the program does not see. */
  static readonly overOf = (context: AttemptContext): AbortSignal => context.#over
}
