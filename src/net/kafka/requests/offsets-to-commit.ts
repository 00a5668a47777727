/** The offsets that a client commits, with or without a transaction, as the group's coordinator is told of them. */
import type { OffsetCommit } from '../../../actors/groups/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import { zeroUuid } from '../../../protocol/schema.ts'
import type { RequestContext } from '../request-context.ts'

/** Commits are many: what names meant so long ago must do for them. Whoever fetches offsets first, as consumers do, has made it certain anyway. */
export const currentMs = 1000

type Topics = OffsetCommit['topics']
type Partition = Topics[number]['partitions'][number]

interface RequestedTopic {
  readonly name: string
  /** Left out in versions that name topics only. */
  readonly topicId?: string
  readonly partitions: ReadonlyArray<
    {
      readonly index: number
      readonly committedOffset: number
      readonly committedLeaderEpoch: number
      readonly committedMetadata: string | null
    }
  >
}

interface TopicResults {
  topics: Array<{ name: string, topicId: string, partitions: Array<{ index: number, errorCode: number }> }>
}

export interface OffsetsToCommit {
  /** For the coordinator. */
  readonly topics: Topics
  /** @param codeOf  the coordinator's answer for each of its partitions, in order */
  respond(codeOf: (part: number) => number): TopicResults
  /** A topic was deleted meanwhile, and takes its offsets with it. The client may have read a new one of that name. */
  isLost(): boolean
}

/** Topics and partitions that do not exist are answered here; the coordinator gets the rest. @param unknown  the error for a topic that does not exist */
export function offsetsToCommit (
  requested: readonly RequestedTopic[],
  unknown: number,
  { metadata }: RequestContext
): OffsetsToCommit {
  const open: Array<{ errorCode: number }> = []
  const topics: Array<Topics[number]> = []
  const response = {
    topics: requested.map(({ name, topicId = zeroUuid, partitions }) => {
      const image = metadata.find(name, topicId)
      const known: Partition[] = []
      const rows = partitions.map(({ index, committedOffset, committedLeaderEpoch, committedMetadata }) => {
        const row = { index, errorCode: image === undefined ? unknown : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION as number }
        if (image?.partitions[index] !== undefined) {
          open.push(row)
          known.push({
            partition: index,
            offset: committedOffset,
            leaderEpoch: committedLeaderEpoch,
            metadata: committedMetadata
          })
        }
        return row
      })
      if (known.length > 0) topics.push({ id: image!.id, partitions: known })
      return { name, topicId, partitions: rows }
    })
  }
  return {
    topics,
    respond: codeOf => {
      for (const [part, row] of open.entries()) row.errorCode = codeOf(part)
      return response
    },
    isLost: () => topics.some(({ id }) => metadata.byId(id) === undefined)
  }
}
