/** Implements --subject, --key-subject and --schema for `produce`. */
import { isUtf8 } from 'node:buffer'
import { CodecError } from '../../console/schemas/codec.ts'
import type { Encode, SubjectChoice } from '../../console/schemas/registry.ts'
import { keyWarning } from '../../console/schemas/stored-keys.ts'
import { encodeKey } from '../../console/schemas/typed-key.ts'
import { headerNames, type IdPlace, type Part } from '../../console/schemas/wire.ts'
import type { Session } from '../client-session.ts'
import { usageError } from '../failure.ts'
import { printNote } from '../terminal/output.ts'
import { encoded, type Envelope, type ParseLine, type ProduceFlags } from './produce-input.ts'
import { readSchemaFile } from './schema-files.ts'
import { failureOf, openRegistry, registryAdvice } from './schema-sources.ts'

const adviceWaitMs = 2000
const utf8 = new TextDecoder()

/** Returns the envelope with its key encoded, and the function that encodes each value. @throws CliError */
export async function openEncoder (
  session: Session,
  flags: ProduceFlags,
  plain: Envelope
): Promise<[Envelope, ParseLine | undefined]> {
  const problem = flagProblem(flags)
  if (problem !== undefined) throw usageError(problem)
  const { subject, subjectVersion, messageType } = flags
  const [registry, file] = [openRegistry(session, flags), await readSchemaFile(flags)]
  const headers = [...plain.headers]
  const encoderOf = async (part: Part, choice: SubjectChoice): Promise<Encode> => {
    if (registry === undefined) throw usageError(`a subject needs a registry; ${registryAdvice}`)
    const encoder = await registry.encoder(choice, flags.schemaIdIn as IdPlace | undefined).catch((error: unknown) => {
      throw failureOf(error, `subject ${choice.subject} cannot be used`)
    })
    if (encoder.format === 'json' && choice.messageType !== undefined) {
      throw usageError('a JSON Schema has no message types; leave out --message-type')
    }
    const isSent = part === 'key' || flags.tombstone !== true
    if (encoder.header !== undefined && isSent) headers.push({ key: headerNames[part], value: encoder.header })
    return encoder
  }
  let { key } = plain
  let { keySubject } = flags
  try {
    if (subject !== undefined && flags.key !== undefined) {
      keySubject ??= await registry?.subjectOf(session.config.topic, 'key')
    }
    if (keySubject) key = encodeKey(await encoderOf('key', { subject: keySubject }), flags.key!)
  } catch (error) {
    throw failureOf(error, `--key does not fit ${keySubject}`)
  }
  const encode = subject === undefined
    ? file?.codec.encode.bind(file.codec)
    : await encoderOf('value', { subject, version: Number(subjectVersion) || undefined, messageType })
  const parse: ParseLine | undefined = encode && ((line, at, envelope) => {
    try {
      if (!isUtf8(line)) throw new CodecError('it is not UTF-8')
      return [encode(utf8.decode(line)), envelope]
    } catch (error) {
      const place = at.line === at.message ? '' : ` on line ${at.line}`
      throw failureOf(error, `message ${at.message}${place} does not fit ${subject ?? file!.codec.name}`)
    }
  })
  if (keySubject) {
    const { topic, partition } = session.config
    const value = flags.tombstone === true ? null : new Uint8Array()
    const sending = { topic, partition: partition < 0 ? undefined : partition, key, value, headers }
    const warning = await keyWarning(session.cluster, sending, '--schema-id-in')
    if (warning !== undefined) printNote(`note: ${warning}`)
  }
  return [{ ...plain, key, ...encoded(headers) }, parse]
}

/** Refuses plain bytes for a topic that has a subject. Sending them needs no registry, so its failures are ignored. */
export async function checkPlainParts (session: Session, flags: ProduceFlags, hasPlainKey: boolean): Promise<void> {
  const { keySubject, subject, schema, tombstone, fromJson, fromCsv, raw } = flags
  const adviceFor = async (part: Part, flag: string): Promise<string | undefined> => {
    const found = await openRegistry(session, flags)?.subjectOf(session.config.topic, part, adviceWaitMs)
    return found ? `${flag} ${found}` : undefined
  }
  const outcomes = await Promise.allSettled([
    hasPlainKey && (keySubject ?? raw) === undefined && adviceFor('key', '--key-subject'),
    (subject ?? schema ?? tombstone ?? fromJson ?? fromCsv ?? raw) === undefined && adviceFor('value', '--subject')
  ])
  const advice = outcomes.flatMap(outcome => (outcome.status === 'fulfilled' && outcome.value) || [])
  if (advice.length === 0) return
  throw usageError(`the topic's consumers expect a schema; use ${advice.join(' and ')}, or --raw to send plain bytes`)
}

function flagProblem (
  { subject, subjectVersion, keySubject, schema, key, fromJson, fromCsv, schemaIdIn, messageType, tombstone }:
    ProduceFlags
): string | undefined {
  if ((subject ?? schema ?? keySubject) === undefined) return 'name the schema with --subject or --schema'
  if (subject !== undefined && schema !== undefined) return '--subject and --schema exclude each other'
  if ((fromJson ?? fromCsv) === true) return '--from-json and --from-csv send bytes unchanged, so they take no schema'
  if (tombstone === true && (schema ?? messageType ?? subjectVersion) !== undefined) {
    return 'a tombstone has no value; leave out --schema, --message-type and --subject-version'
  }
  if (messageType !== undefined && (subject ?? schema) === undefined) {
    return '--message-type needs --subject or --schema'
  }
  if (schemaIdIn !== undefined && (!(subject ?? keySubject) || !/^(prefix|header)$/.test(schemaIdIn))) {
    return '--schema-id-in needs a subject, and is either prefix or header'
  }
  if (keySubject !== undefined && key === undefined) return '--key-subject needs --key'
  if (subjectVersion === undefined || (subject !== undefined && /^[1-9]\d{0,8}$/.test(subjectVersion))) return undefined
  return '--subject-version needs --subject, and a number from 1'
}
