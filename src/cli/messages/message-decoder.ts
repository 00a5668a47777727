/** Implements --decode and --schema for the commands that print messages. */
import { JsonText } from '../../base/text/json-text.ts'
import { CodecError } from '../../schemas/codec.ts'
import { Decoder } from '../../schemas/decoder.ts'
import { decodeFrame, type Decoding } from '../../schemas/schema.ts'
import { type Content, type Frame, frameOf, keyTest, type Part } from '../../schemas/wire.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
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
    if (flags.messageType !== undefined && flags.schema === undefined) {
      throw new CliError('--message-type needs --schema', exitCode.usage)
    }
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
    for (const part of [key, value]) this.#note('some messages are left as bytes', part?.error)
    const name = value?.schema?.name
    if (this.#file?.isChosen === true && name !== undefined && name !== this.#file.codec.name) {
      this.#note('--message-type does not apply to some messages', `their prefix stands for ${name}`)
    }
    return {
      key: key?.json === undefined ? content.key : Buffer.from(key.json),
      value: value?.json === undefined ? content.value : Buffer.from(value.json),
      fields: { ...key && fieldsOf('key', key), ...value && fieldsOf('value', value) }
    }
  }

  keyFilter (typed: string): (frame: Frame) => Promise<boolean> {
    const isWanted = keyTest(typed)
    return async frame => {
      const { json, error, doubt, outage } = await this.#decoder.decode(frame, 'key')
      this.#note('--key may miss messages', error ?? doubt)
      if (error !== undefined) {
        this.failure ??= new CliError(
          'the search is incomplete: some keys were not decoded',
          exitCode[outage ?? 'failed']
        )
      }
      return json !== undefined && isWanted(json)
    }
  }

  async #part (content: Content, part: Part): Promise<Decoding | undefined> {
    const frame = frameOf(content, part)
    return part === 'value' && this.#file !== undefined
      ? decodeByFile(this.#file, content)
      : frame && await this.#decoder.decode(frame, part)
  }

  #note (effect: string, reason: string | undefined): void {
    if (reason === undefined || this.#noted.size >= notesMax || this.#noted.has(effect + reason)) return
    this.#noted.add(effect + reason)
    printNote(`note: ${effect}, because ${reason}`)
  }
}

/** The whole value is tried first, because plain Avro may begin with what looks like a prefix. */
function decodeByFile (file: SchemaFile, content: Content): Decoding | undefined {
  const { schema, codec } = file
  if (content.value === null) return undefined
  const frame = frameOf(content, 'value')
  if (frame?.payload !== undefined) return decodeFramed(file, frame)
  const about = { format: schema.format, name: codec.name }
  try {
    return { json: codec.decode(content.value), schema: about }
  } catch (error) {
    if (!(error instanceof CodecError)) throw error
    if (frame !== undefined && frame.foreign === undefined) return decodeFramed(file, frame)
    return { error: `the bytes do not fit ${codec.name}: ${error.message}`, schema: about }
  }
}

/** A Protobuf prefix names its message. Avro's id may stand for the chosen record, or for the file's whole union. */
function decodeFramed ({ schema, codec, isChosen }: SchemaFile, frame: Frame): Decoding {
  if (!isChosen || schema.format !== 'avro') return decodeFrame(schema, frame)
  const chosen = decodeFrame({ ...schema, message: () => codec }, frame)
  return chosen.error === undefined ? chosen : decodeFrame(schema, frame)
}

const fieldsOf = (part: Part, { json, error, schema }: Decoding): object => ({
  [`${part}Decoded`]: json && new JsonText(json),
  [`${part}Schema`]: schema,
  [`${part}DecodeError`]: error
})
