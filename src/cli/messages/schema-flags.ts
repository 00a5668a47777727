/** Declares the flags with which commands decode and encode messages. */
import type { Command } from 'commander'
import { collect } from '../command.ts'

export interface SchemaFlags {
  readonly decode?: boolean
  readonly subject?: string
  readonly subjectVersion?: string
  readonly keySubject?: string
  readonly schemaIdIn?: string
  readonly schema?: readonly string[]
  readonly messageType?: string
  readonly schemaRegistryUrl?: string
}

export const usesSchemas = (flags: SchemaFlags): boolean =>
  (flags.decode ?? flags.subject ?? flags.subjectVersion ?? flags.keySubject ?? flags.schema ?? flags.messageType ??
    flags.schemaIdIn ?? flags.schemaRegistryUrl) !== undefined

export function addSchemaFlags (command: Command, use: 'decode' | 'encode' | 'keys'): Command {
  command.optionsGroup('Avro, Protobuf and JSON Schema:')
  if (use === 'keys') command.option('--decode', 'decode the keys that name a schema, also for --key')
  else if (use === 'decode') command.option('--decode', 'print keys and values that name a schema as JSON')
  else {
    command.option('--subject <name>', 'encode each value, given as JSON, with this subject of the registry')
      .option('--subject-version <n>', 'the version of --subject (default: the latest)')
      .option(
        '--key-subject <name>',
        'encode --key with this subject, or "" for none (default with --subject: TOPIC-key, if it exists)'
      )
      .option('--schema-id-in <place>', "where a subject's id goes: prefix or header (default: prefix)")
  }
  command.option(
    '--schema-registry-url <url>',
    "the registry (default: the profile's schema_registry.url, else RINGMQ_SCHEMA_REGISTRY_URL)"
  )
  if (use === 'keys') return command.optionsGroup('Options:')
  return command
    .option(
      '--schema <file>',
      `${use} values with an .avsc or .proto file instead of a registry; repeat it for further files`,
      collect
    )
    .option('--message-type <name>', "the Avro record, or the Protobuf message (default: the schema's first)")
    .optionsGroup('Options:')
}
