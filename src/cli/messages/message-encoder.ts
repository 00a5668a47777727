/** Implements --subject, --key-subject and --schema for `produce`. */
import { isUtf8 } from 'node:buffer'
import { CodecError } from '../../schemas/codec.ts'
import { type Encode, encodeKey, type SubjectChoice } from '../../schemas/registry.ts'
import type { Session } from '../client-session.ts'
import { CliError, exitCode } from '../failure.ts'
import type { Envelope, ParseLine, ProduceFlags } from './produce-input.ts'
import { failureOf, openRegistry, readSchemaFile, registryAdvice } from './schema-sources.ts'

const utf8 = new TextDecoder()

/** Returns the envelope with its key encoded, and the function that encodes each value. @throws CliError */
export async function openEncoder (
  session: Session,
  flags: ProduceFlags,
  plain: Envelope
): Promise<[Envelope, ParseLine | undefined]> {
  const problem = flagProblem(flags)
  if (problem !== undefined) throw new CliError(problem, exitCode.usage)
  const { subject, subjectVersion, keySubject, messageType } = flags
  const [registry, file] = [openRegistry(session, flags), await readSchemaFile(flags)]
  const encoderOf = async (choice: SubjectChoice): Promise<Encode> => {
    if (registry === undefined) throw new CliError(`a subject needs a registry; ${registryAdvice}`, exitCode.usage)
    return await registry.encoder(choice).catch((error: unknown) => {
      throw failureOf(error, `subject ${choice.subject} cannot be used`)
    })
  }
  let { key } = plain
  try {
    if (keySubject !== undefined) key = encodeKey(await encoderOf({ subject: keySubject }), flags.key!)
  } catch (error) {
    throw failureOf(error, `--key does not fit ${keySubject}`)
  }
  const encode = subject === undefined
    ? file?.codec.encode.bind(file.codec)
    : await encoderOf({ subject, version: Number(subjectVersion) || undefined, messageType })
  const parse: ParseLine | undefined = encode && ((line, number, envelope) => {
    try {
      if (!isUtf8(line)) throw new CodecError('it is not UTF-8')
      return [encode(utf8.decode(line)), envelope]
    } catch (error) {
      throw failureOf(error, `message ${number} does not fit ${subject ?? file!.codec.name}`)
    }
  })
  return [{ ...plain, key }, parse]
}

function flagProblem (
  { subject, subjectVersion, keySubject, schema, key, fromJson }: ProduceFlags
): string | undefined {
  if ((subject ?? schema ?? keySubject) === undefined) return 'name the schema with --subject or --schema'
  if (subject !== undefined && schema !== undefined) return '--subject and --schema exclude each other'
  if (fromJson === true) return '--from-json sends bytes unchanged, so it excludes subjects and --schema'
  if (keySubject !== undefined && key === undefined) return '--key-subject needs --key'
  if (subjectVersion === undefined || (subject !== undefined && /^[1-9]\d{0,8}$/.test(subjectVersion))) return undefined
  return '--subject-version needs --subject, and a number from 1'
}
