/**
 * The id of a delayed message encodes its location: `<first 8 digits of the topic id>-<partition>-<offset>`. A
 * recreated topic has a new topic id, so old message ids do not match its messages.
 */
export interface MessagePlace {
  readonly topicPrefix: string
  readonly partition: number
  readonly offset: number
}

const pattern = /^([0-9a-f]{8})-(\d{1,9})-(\d{1,15})$/

/** Returns undefined if the text is not a valid message id. */
export function parseMessageId (text: string): MessagePlace | undefined {
  const [, topicPrefix, partition, offset] = pattern.exec(text) ?? []
  return topicPrefix === undefined ? undefined : { topicPrefix, partition: Number(partition), offset: Number(offset) }
}

export const formatMessageId = ({ topicPrefix, partition, offset }: MessagePlace): string =>
  `${topicPrefix}-${partition}-${offset}`

/** Returns the prefix that the ids of all messages in a partition share. */
export const messageIdPrefix = (topicId: string, partition: number): string => `${topicId.slice(0, 8)}-${partition}-`
