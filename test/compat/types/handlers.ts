/**
 * Uses of every handler's type, as a program derives it from the parameters of a constructor, method or function, or
 * from an exported type. A call may hand its handlers a wider context unnoticed, but such a derived type changes with it.
 */
import ts from 'typescript'
import type { EntryPoints } from './declarations.ts'
import { namesOf, parametersOf, typeOf } from './options.ts'
import { isInternal, isPrivate } from './parts.ts'

/** Returns the uses of each handler's type with each context of a release. Many do not compile even with that release. */
export function handlerUses (program: ts.Program, release: EntryPoints): Map<string, string[]> {
  const [checker, names] = [program.getTypeChecker(), namesOf(program, release)]
  const contexts = [...names].filter(([, name]) => /(Context|TaskRun)$/.test(name))
    .map(([symbol, name]) => ({ name, members: checker.getDeclaredTypeOfSymbol(symbol).getProperties().map(one => one.name) }))
    .filter(({ members }) => members.includes('signal'))
  const isContext = (parameter: ts.Symbol): boolean =>
    /^(context|run)$/.test(parameter.name) &&
    checker.getApparentType(checker.getTypeOfSymbol(parameter)).getProperty('signal') !== undefined
  const uses = new Map<string, string[]>()
  const visit = (type: ts.Type, written: string): void => {
    const { parameters = [] } = type.getNonNullableType().getCallSignatures().at(-1) ?? {}
    const at = parameters.findIndex(isContext)
    if (at < 0) return
    const handler = `NonNullable<${written}>`
    const list = (context: string, other: string): string =>
      parameters.map((_, index) => index === at ? context : other.replace('#', String(index))).join(', ')
    uses.set(handler, contexts.filter(({ members }) => members.includes('job') === /jobs\./.test(written)).flatMap(({ name, members }) => [
      `(work: ${handler}, context: ${name}) => work(${list('context', 'anything')})`,
      `(work: ${handler}): (${list(`context: ${name}`, '_#: any')}) => unknown => work`,
      `(work: (${list(`context: ${name}`, '_#: any')}) => any): ${handler} => work`,
      `(context: ${name}): Parameters<${handler}>[${at}] => context`,
      `(context: Parameters<${handler}>[${at}]): ${name} => context`,
      `(): ${handler} => (${list('context', '_#')}): any => take<${name}>(context)`,
      `(): ${handler} => (${list(`{ ${members.join(', ')} }`, '_#')}): any => take<${name}>({ ${members.join(', ')} })`
    ]))
  }
  for (const [symbol, name] of names) {
    for (const [type, written] of derivedTypes(checker, symbol, name)) {
      visit(type, written)
      const handler = type.getNonNullableType().getProperty('handler')
      if (handler !== undefined) visit(checker.getTypeOfSymbol(handler), `NonNullable<${written}>['handler']`)
    }
  }
  return uses
}

/** Yields an exported type, and the parameters of an export's calls, each with the way in which a program writes it. */
function * derivedTypes (checker: ts.TypeChecker, symbol: ts.Symbol, name: string): Generator<[ts.Type, string]> {
  const [value, declared] = [checker.getTypeOfSymbol(symbol), checker.getDeclaredTypeOfSymbol(symbol)]
  const isGeneric = parametersOf(symbol).length > 0
  // With only one argument, the other type parameters get their defaults.
  const instance = typeOf({ name, parameterCount: isGeneric ? 1 : 0 })
  const calls: Array<readonly [readonly ts.Signature[], string]> = [
    [value.getCallSignatures(), `Parameters<typeof ${name}>`],
    ...[name, instance].map(one => [value.getConstructSignatures(), `ConstructorParameters<typeof ${one}>`] as const),
    ...declared.getProperties().filter(member => !isPrivate(member)).map(member =>
      [checker.getTypeOfSymbol(member).getCallSignatures(), `Parameters<${instance}['${member.name}']>`] as const)
  ]
  yield [declared, instance]
  for (const [signatures, all] of calls) {
    const last = signatures.at(-1)
    if (last === undefined || isInternal(last.declaration)) continue
    for (const [index, parameter] of last.parameters.entries()) yield [checker.getTypeOfSymbol(parameter), `${all}[${index}]`]
  }
}
