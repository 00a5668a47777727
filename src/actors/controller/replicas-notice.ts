/** Tells the operator when a new topic would not survive the loss of a broker, although the cluster has two. */
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'

export class ReplicasNotice {
  readonly #options: Pick<ControllerOptions, 'defaultReplicas' | 'warn'>
  #lastText: string | undefined

  constructor (options: Pick<ControllerOptions, 'defaultReplicas' | 'warn'>) {
    this.#options = options
  }

  /** Warns once, and again after the default has changed. */
  check (state: MetadataState): void {
    const { defaultReplicas: given, warn } = this.#options
    const replicas = given ?? state.defaultReplicas
    const isChosenForTwo = given === undefined && state.avoidsTwoReplicas && state.brokers.size === 2
    const text = replicas === 2 ? twoReplicas : isChosenForTwo ? oneReplica : undefined
    if (text !== undefined && text !== this.#lastText) warn({ replicas }, text)
    this.#lastText = text
  }
}

const oneReplica = 'this cluster has two brokers, so a new topic has one replica and is lost with its disk, and ' +
  'consumer groups, transactions and jobs stop while either broker is down; add a third broker'
const twoReplicas = 'a new topic has two replicas, so it accepts no writes while either of its brokers is down; use ' +
  'three brokers and three replicas, or set default_replication_factor to 1'
