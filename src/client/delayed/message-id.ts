/**
 * The id of a delayed message says where it is: `<first 8 digits of the topic's id>-<partition>-<offset>`. A topic that is made anew has
 * another id, and so never the messages of the one before.
 */
export interface MessagePlace {
  readonly topicPrefix: string
  readonly partition: number
  readonly offset: number
}

const pattern = /^([0-9a-f]{8})-(\d{1,9})-(\d{1,15})$/

/** Returns undefined if the text is no such id. */
export function parseMessageId (text: string): MessagePlace | undefined {
  const [, topicPrefix, partition, offset] = pattern.exec(text) ?? []
  return topicPrefix === undefined ? undefined : { topicPrefix, partition: Number(partition), offset: Number(offset) }
}

export const formatMessageId = ({ topicPrefix, partition, offset }: MessagePlace): string =>
  `${topicPrefix}-${partition}-${offset}`

/** What the ids of all messages of a partition begin with. */
export const messageIdPrefix = (topicId: string, partition: number): string => `${topicId.slice(0, 8)}-${partition}-`
