/**
 * Sends messages to Apache Iggy by its binary TCP protocol, as of server 0.8. All numbers are little-endian.
 * A request is its length, a command and a payload; an answer is a status, a length and a payload.
 */
import { connect } from 'node:net'
import type { AppendProtocol } from './append.ts'

/** The bench gives these to the server that it starts on the loopback. */
export const iggyUser = { name: 'bench', password: 'bench-password' } as const

const command = {
  ping: 1,
  login: 38,
  sendMessages: 101,
  createStream: 202,
  deleteStream: 203,
  getTopic: 300,
  createTopic: 302
} as const
const responseHeadBytes = 8
const indexEntryBytes = 16
const messageField = { id: 8, payloadLength: 52, payload: 64 } as const
/** In the description of a topic. */
const messageCountAt = 42

function uint32 (value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32LE(value)
  return bytes
}

const name = (text: string): Buffer => Buffer.concat([Buffer.of(Buffer.byteLength(text)), Buffer.from(text)])
const byName = (text: string): Buffer => Buffer.concat([Buffer.of(2), name(text)])
const byNumber = (id: number): Buffer => Buffer.concat([Buffer.of(1, 4), uint32(id)])

function request (code: number, ...parts: readonly Uint8Array[]): Buffer {
  const payload = Buffer.concat(parts)
  return Buffer.concat([uint32(payload.length + 4), uint32(code), payload])
}

const login = request(command.login, name(iggyUser.name), name(iggyUser.password), uint32(0), uint32(0))

/**
 * Connects, logs in, sends one request and returns the payload of its answer. @throws on an error status, or after 30 s
 */
async function call (port: number, frame: Buffer): Promise<Buffer> {
  const socket = connect(port, '127.0.0.1')
  socket.setTimeout(30_000, () => socket.destroy(new Error('no answer within 30 s')))
  socket.write(login)
  let received = Buffer.alloc(0)
  let loggedIn = false
  // Leaving the loop closes the socket.
  for await (const bytes of socket) {
    received = Buffer.concat([received, bytes as Buffer])
    if (received.length < responseHeadBytes || received.length < responseHeadBytes + received.readUInt32LE(4)) continue
    if (received.readUInt32LE(0) !== 0) {
      throw new Error(
        `Iggy: command ${loggedIn ? frame.readUInt32LE(4) : command.login} failed with status ${
          received.readUInt32LE(0)
        }`
      )
    }
    if (loggedIn) return received.subarray(responseHeadBytes)
    loggedIn = true
    received = Buffer.alloc(0)
    socket.write(frame)
  }
  throw new Error('the server closed the connection')
}

export async function answersIggy (port: number): Promise<boolean> {
  await call(port, request(command.ping))
  return true
}

/** A stream with one topic of one partition. Requests name both by their numbers, which the server finds fastest. */
export interface IggyTopic {
  readonly streamId: number
  readonly topicId: number
}

export async function createIggyTopic (port: number, topic: string): Promise<IggyTopic> {
  const streamId = (await call(port, request(command.createStream, name(topic)))).readUInt32LE(0)
  // One partition, no compression, the server's defaults for expiry and size, one copy.
  const created = await call(
    port,
    request(command.createTopic, byName(topic), uint32(1), Buffer.of(1), Buffer.alloc(16), Buffer.of(1), name(topic))
  )
  return { streamId, topicId: created.readUInt32LE(0) }
}

export async function countIggyMessages (port: number, { streamId, topicId }: IggyTopic): Promise<number> {
  return Number(
    (await call(port, request(command.getTopic, byNumber(streamId), byNumber(topicId)))).readBigUInt64LE(messageCountAt)
  )
}

export async function deleteIggyTopic (port: number, { streamId }: IggyTopic): Promise<void> {
  await call(port, request(command.deleteStream, byNumber(streamId)))
}

/**
 * SendMessages to partition 0. A request that names its partition lets the server move the connection to that
 * partition's thread.
 */
export function sendMessagesRequest ({ streamId, topicId }: IggyTopic, value: Uint8Array, count: number): Buffer {
  const metadata = Buffer.concat([byNumber(streamId), byNumber(topicId), Buffer.of(2, 4), uint32(0), uint32(count)])
  const messageBytes = messageField.payload + value.length
  const index = Buffer.alloc(count * indexEntryBytes)
  const messages = Buffer.alloc(count * messageBytes)
  for (let number = 0; number < count; number++) {
    const at = number * messageBytes
    index.writeUInt32LE(at + messageBytes, number * indexEntryBytes + 4)
    // The server would spend time on a random id for a message that has none.
    messages.writeUInt32LE(number + 1, at + messageField.id)
    messages.writeUInt32LE(value.length, at + messageField.payloadLength)
    messages.set(value, at + messageField.payload)
  }
  return request(command.sendMessages, uint32(metadata.length), metadata, index, messages)
}

/** A connection that sends `frame` again and again. Answers hold no offsets, so the load compares counts afterwards. */
export class IggyAppend implements AppendProtocol {
  readonly frames: Buffer
  readonly frameBytes: number
  readonly frameCount: number
  readonly greeting = login
  /** Requests that succeeded, those of the warm-up included. */
  acknowledged = 0

  constructor (frame: Buffer, inFlight: number) {
    this.frameBytes = frame.length
    this.frameCount = inFlight
    this.frames = Buffer.concat(Array.from({ length: inFlight }, () => frame))
  }

  stamp (): void {}

  parse (bytes: Buffer, at: number, end: number): number {
    if (end - at < responseHeadBytes) return -1
    if (bytes.readUInt32LE(at) !== 0) throw new Error(`Iggy: sending failed with status ${bytes.readUInt32LE(at)}`)
    if (bytes.readUInt32LE(at + 4) !== 0) throw new Error(`Iggy: an answer of ${bytes.readUInt32LE(at + 4)} bytes`)
    this.acknowledged++
    return at + responseHeadBytes
  }
}
