/**
 * The MessagePack in frames between partitions' askers on one broker and partitions on another. Whoever asks is known by the life of its
 * links, the thread that they run on, and the number that they gave the question.
 */
import { decodeUntrusted } from '../../base/encoding/msgpack.ts'
import { integerOf, isAmount, objectOf, type Guard } from '../../base/encoding/guards.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import type { RemoteKinds } from '../../replica/link-messages.ts'
import type { Message } from '../../runtime/actor.ts'

/** The longest that a question may wait for its answer. */
export const waitMsMax = 600_000

export interface Sender {
  readonly life: number
  readonly number: number
  readonly thread: number
}

/** In an `ask` frame, behind the group. */
export interface RemoteMessage extends Sender {
  /** Undefined: it is not answered. */
  readonly waitMs: number | undefined
  readonly message: Message
}

/** In an `answer` frame; the sender is that of the question. */
export interface RemoteReply extends Sender {
  readonly reply: Message
}

const isMessage: Guard<Message> = (value): value is Message =>
  typeof (value as Message | null | undefined)?.kind === 'string'
const sender = { life: integerOf(1), number: integerOf(1), thread: integerOf(0, 2 ** 15 - 1) }
const isRemoteMessage = objectOf<RemoteMessage>({
  ...sender,
  waitMs: (value): value is number | undefined => value === undefined || isAmount(value),
  message: isMessage
})
const isRemoteReply = objectOf<RemoteReply>({ ...sender, reply: isMessage })

/** @throws ProtocolError  it is malformed; what the message says is not looked at */
export function readRemoteMessage (packed: Uint8Array): RemoteMessage {
  const body = decodeUntrusted(packed)
  if (!isRemoteMessage(body)) throw new ProtocolError('no message for a partition')
  return body
}

/** @throws ProtocolError  as {@link readRemoteMessage} */
export function readRemoteReply (packed: Uint8Array): RemoteReply {
  const body = decodeUntrusted(packed)
  if (!isRemoteReply(body)) throw new ProtocolError('no answer of a partition')
  return body
}

/** Whether an actor may get this message of another broker. */
export function isValidRemoteMessage (message: Message, kinds: RemoteKinds): boolean {
  // With these it would be answered, or be an answer, where nobody expects that.
  return !('replyTo' in message) && !('correlation' in message) && kinds.get(message.kind)?.isValid(message) === true
}
