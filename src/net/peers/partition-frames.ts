/**
 * The MessagePack bodies of the frames between requesters on one broker and partitions on another. A request is
 * identified by the sending thread, a random id that changes when that thread's `PeerLinks` actor restarts (`life`),
 * and a sequence number.
 */
import { decodeUntrusted } from '../../base/encoding/msgpack.ts'
import { integerOf, isAmount, objectOf, type Guard } from '../../base/encoding/guards.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import type { RemoteKinds } from '../../replication/replica/link-messages.ts'
import type { Message } from '../../runtime/actor.ts'

/** The longest that a request may wait for its reply. */
export const waitMsMax = 600_000

export interface Sender {
  readonly life: number
  readonly number: number
  readonly thread: number
}

/** The body of a `request` frame, which follows the key of the partition's Raft group. */
export interface RemoteMessage extends Sender {
  /** How long the sender waits for the reply. Undefined for a one-way message. */
  readonly waitMs: number | undefined
  readonly message: Message
}

/** The body of a `response` frame. It repeats the request's `Sender` fields, by which the requester matches it. */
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

/** @throws ProtocolError  if the envelope is malformed; the message inside is not validated */
export function readRemoteMessage (packed: Uint8Array): RemoteMessage {
  const body = decodeUntrusted(packed)
  if (!isRemoteMessage(body)) throw new ProtocolError('an invalid message for a partition')
  return body
}

/** @throws ProtocolError  if the envelope is malformed; the reply inside is not validated */
export function readRemoteReply (packed: Uint8Array): RemoteReply {
  const body = decodeUntrusted(packed)
  if (!isRemoteReply(body)) throw new ProtocolError('an invalid reply from a partition')
  return body
}

/** Whether this message from another broker may be delivered to an actor. */
export function isValidRemoteMessage (message: Message, kinds: RemoteKinds): boolean {
  // With `replyTo` a remote message could direct a reply to any actor, and with `correlation` pose as a reply.
  return !('replyTo' in message) && !('correlation' in message) && kinds.get(message.kind)?.isValid(message) === true
}
