/** Finds the Protobuf message or the Avro type that a user has named. */
import { CodecError } from './codec.ts'
import { shortened } from './values/walk.ts'

export class NoSuchTypeError extends CodecError {}

/**
 * @param typed  a full name, or the end of one
 * @throws CodecError
 */
export function typeNamed<Type extends { readonly name: string }> (types: readonly Type[], typed: string): Type {
  const wanted = typed.replace(/^\./, '')
  const matches = types.filter(({ name }) => name.endsWith(`.${wanted}`))
  const type = types.find(({ name }) => name === wanted) ?? (matches.length === 1 ? matches[0] : undefined)
  if (type !== undefined) return type
  const choices = shortened((matches.length > 0 ? matches : types).map(({ name }) => name).join(', '), 600)
  const rest = `named ${shortened(wanted)}${choices && `; choose one of ${choices}`}`
  throw matches.length > 0
    ? new CodecError(`the schema has several messages ${rest}`)
    : new NoSuchTypeError(`the schema has no message ${rest}`)
}
