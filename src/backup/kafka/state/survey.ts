/** What an import or a comparison knows of Kafka at one time. */
import type { KafkaState } from './state.ts'

export interface PartitionEnd {
  readonly topic: string
  readonly partition: number
  /** The last stable offset. */
  readonly end: number
  readonly highWatermark: number
  /** The end of the leader's log, which no client can read beyond the high watermark. */
  readonly logEnd: number
}

export interface OpenTransaction {
  readonly topic: string
  readonly partition: number
  readonly producerId: number
  readonly startOffset: number
}

/** Kafka's state, and the ends of its topics as they were read afterwards. */
export interface Survey {
  readonly state: KafkaState
  readonly ends: readonly PartitionEnd[]
  /** The transactions that no coordinator will end. */
  readonly hanging?: readonly OpenTransaction[]
}

export const nameOf = ({ topic, partition }: { topic: string, partition: number }): string => `${topic}-${partition}`
