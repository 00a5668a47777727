import { RingMQError } from './error.ts'

/** The client has followed its addresses to a restored cluster, in which the offsets of the former one do not apply. */
export class ClusterChangedError extends RingMQError {
  constructor (former: string | null, present: string | null, consequence = 'its offsets no longer apply') {
    const message = `cluster ${present} has replaced cluster ${former} by a restore, so ${consequence}`
    super('CLUSTER_CHANGED', message, { canRetry: true })
  }
}
