/** Implements --decode and --schema for the commands that print messages. */
import { JsonText } from '../../base/text/json-text.ts'
import { CodecError } from '../../console/schemas/codec.ts'
import { Decoder } from '../../console/schemas/decoder.ts'
import { decodeFrame, decodeWith, type Decoding } from '../../console/schemas/schema.ts'
import { type Content, type Frame, frameOf, type Part } from '../../console/schemas/wire.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { readSchemaFile, type SchemaFile } from './schema-files.ts'
import type { SchemaFlags } from './schema-flags.ts'
import { openRegistry, registryAdvice } from './schema-sources.ts'

const notesMax = 10

export interface DecodedMessage {
  /** Like `value`, JSON if it was decoded, and otherwise the original bytes. */
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  /** The fields that --json prints beside the original bytes. */
  readonly fields: object
}

export class MessageDecoder {
  readonly #decoder: Decoder
  readonly #file: SchemaFile | undefined
  readonly #noted = new Set<string>()
  /** Why the command must fail once it has printed, and committed, what it could read. */
  failure: CliError | undefined

  static async open (session: Session, topic: string, flags: SchemaFlags): Promise<MessageDecoder> {
    if (flags.messageType !== undefined && flags.schema === undefined) throw usageError('--message-type needs --schema')
    const decoder = new Decoder(openRegistry(session, flags) ?? registryAdvice, topic, session.config.timeoutMs / 2)
    return new MessageDecoder(decoder, await readSchemaFile(flags))
  }

  private constructor (decoder: Decoder, file: SchemaFile | undefined) {
    this.#decoder = decoder
    this.#file = file
  }

  async decode (content: Content): Promise<DecodedMessage> {
    return this.#shown(content, await this.#part(content, 'key'), await this.#part(content, 'value'))
  }

  /** Sets `failure` instead during an outage of the registry, because a group would not see the message again. */
  async decodeForGroup (content: Content): Promise<DecodedMessage | undefined> {
    const [key, value] = [await this.#part(content, 'key'), await this.#part(content, 'value')]
    const { outage, error } = (value?.outage ? value : key) ?? {}
    if (outage === undefined) return this.#shown(content, key, value)
    this.failure = new CliError(`${error}; the group will resume at the first undecoded message`, exitCode[outage])
    return undefined
  }

  #shown (content: Content, key: Decoding | undefined, value: Decoding | undefined): DecodedMessage {
    for (const part of [key, value]) {
      this.note('some messages are left as bytes', part?.error)
      this.note('some messages are decoded only in part', part?.warning)
    }
    const name = value?.schema?.name
    if (this.#file?.isChosen === true && name !== undefined && name !== this.#file.codec.name) {
      this.note('--message-type does not apply to some messages', `their prefix stands for ${name}`)
    }
    return {
      key: key?.json === undefined
        ? content.key
        : Buffer.from(key.rest === undefined ? key.json : `${key.json}@${key.rest}`),
      value: value?.json === undefined ? content.value : Buffer.from(value.json),
      fields: { ...key && fieldsOf('key', key), ...value && fieldsOf('value', value) }
    }
  }

  async decodeKey (frame: Frame): Promise<Decoding> {
    return await this.#decoder.decode(frame, 'key')
  }

  async #part (content: Content, part: Part): Promise<Decoding | undefined> {
    const frame = frameOf(content, part)
    return part === 'value' && this.#file !== undefined
      ? decodeByFile(this.#file, content)
      : frame && await this.#decoder.decode(frame, part)
  }

  note (effect: string, reason: string | undefined): void {
    if (reason === undefined || this.#noted.size >= notesMax || this.#noted.has(effect + reason)) return
    this.#noted.add(effect + reason)
    printNote(`note: ${effect}, because ${reason}`)
  }
}

/** The whole value is tried first, because plain Avro may begin with what looks like a prefix. */
function decodeByFile (file: SchemaFile, content: Content): Decoding | undefined {
  if (content.value === null) return undefined
  const frame = frameOf(content, 'value')
  if (frame?.payload !== undefined) return decodeFramed(file, frame)
  const whole = decodeWhole(file, content.value)
  if (isExact(whole) || frame === undefined || frame.foreign !== undefined) return whole
  return decodeFramed(file, frame)
}

function decodeWhole ({ schema: { format }, codec }: SchemaFile, value: Uint8Array): Decoding {
  const schema = { format, name: codec.name }
  try {
    return decodeWith(codec, value, 'value', schema)
  } catch (error) {
    if (!(error instanceof CodecError)) throw error
    return { error: `the bytes do not fit ${codec.name}: ${error.message}`, schema }
  }
}

/** Whether the schema accounts for every byte. */
const isExact = ({ reading }: Decoding): boolean => reading?.restBytes === 0 && reading.loss === undefined

/** A Protobuf prefix names its message. Avro's id may stand for the chosen record, or for the file's whole union. */
function decodeFramed ({ schema, codec, isChosen }: SchemaFile, frame: Frame): Decoding {
  if (!isChosen || schema.format !== 'avro') return decodeFrame(schema, frame)
  const chosen = decodeFrame({ ...schema, message: () => codec }, frame)
  if (isExact(chosen)) return chosen
  const ofUnion = decodeFrame(schema, frame)
  return isExact(ofUnion) || chosen.json === undefined ? ofUnion : chosen
}

const fieldsOf = (part: Part, { json, error, schema, rest, warning }: Decoding): object => ({
  [`${part}Decoded`]: json && new JsonText(json),
  [`${part}Rest`]: rest,
  [`${part}DecodeWarning`]: warning,
  [`${part}Schema`]: schema,
  [`${part}DecodeError`]: error
})
