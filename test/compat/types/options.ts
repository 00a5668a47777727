/**
 * Spreads, `Omit` and wrappers of every exported options type. A new optional member passes the comparison of members,
 * but breaks such uses if it depends on a type parameter, or if other options have its name with another type.
 */
import ts from 'typescript'
import type { EntryPoints } from './declarations.ts'
import { alternativesOf, isInternal, isPrivate } from './parts.ts'

interface Options {
  /** As a program writes it, such as `mq.ProducerOptions`. */
  readonly name: string
  readonly parameterCount: number
  readonly members: readonly string[]
  /** The members that depend on a type parameter. */
  readonly typed: readonly string[]
  /** Each returns a call that is given the expression as its options. */
  readonly calls: Array<(options: string) => string>
}

/** The names under which `programOf` imports the entry points. */
const namespaces = { ringmq: 'mq', 'ringmq/client': 'sdk', 'ringmq/jobs': 'jobs' }

/** Returns the uses of each options type of a release. Some do not compile even with that release. */
export function optionUses (program: ts.Program, release: EntryPoints): Map<string, string[]> {
  const all = findOptions(program, release)
  return new Map(all.map(options => [options.name, [
    ...plainUses(options),
    ...retypedUses(options),
    ...all.filter(other => isRelated(options, other)).map(other =>
      `(shared: ${typeOf(options)}, own: ${typeOf(other)}): ${typeOf(other)} => ({ ...own, ...shared })`)
  ]]))
}

/** Calls reject unknown options, so a program can share only those that have most members in common. */
const isRelated = (one: Options, other: Options): boolean =>
  one !== other && one.members.filter(member => other.members.includes(member)).length > one.members.length / 2

export const typeOf = ({ name, parameterCount }: Pick<Options, 'name' | 'parameterCount'>, argument = 'Order'): string =>
  parameterCount === 0 ? name : `${name}<${Array(parameterCount).fill(argument).join(', ')}>`

const keysOf = (members: readonly string[]): string => members.map(member => `'${member}'`).join(' | ') || 'never'

function plainUses (options: Options): string[] {
  const [type, first] = [typeOf(options), keysOf(options.members.slice(0, 1))]
  return [(given: string) => `take<${type}>(${given})`, ...options.calls].flatMap(call => [
    `(shared: ${type}, more: Partial<${type}>) => ${call('{ ...more, ...shared }')}`,
    `(rest: Omit<${type}, ${first}>, own: Pick<${type}, ${first}>) => ${call('{ ...rest, ...own }')}`,
    `<Given extends ${type}>(given: Given) => ${call('given')}`
  ])
}

/** Options of one type of value serve another, because the program replaces the members that depend on it. */
function retypedUses (options: Options): string[] {
  if (options.parameterCount === 0) return []
  const keys = keysOf(options.typed)
  const pairs = [[options.name, 'Order'], [options.name, 'unknown'], [typeOf(options, 'Date'), 'T']]
  return pairs.flatMap(([from, argument]) => {
    const to = typeOf(options, argument)
    return [from, `Omit<${from}, ${keys}>`].flatMap(shared => {
      const head = `<T,>(shared: ${shared}, own: Required<Pick<${to}, ${keys}>>, whole: ${to}) =>`
      return [
        `${head} take<${to}>({ ...shared, ...own })`,
        ...options.calls.map(call => `${head} like(${call('whole')})(${call('{ ...shared, ...own }')})`)
      ]
    })
  })
}

/** Returns each export of a release with the name that a program gives it. */
export function namesOf (program: ts.Program, release: EntryPoints): Map<ts.Symbol, string> {
  const checker = program.getTypeChecker()
  const names = new Map<ts.Symbol, string>()
  for (const [entry, namespace] of Object.entries(namespaces)) {
    for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(release[entry]!)!)!)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      if (!names.has(symbol)) names.set(symbol, `${namespace}.${exported.name}`)
    }
  }
  return names
}

function findOptions (program: ts.Program, release: EntryPoints): Options[] {
  const [checker, names] = [program.getTypeChecker(), namesOf(program, release)]
  const found = new Map<ts.Symbol | undefined, Options>()
  for (const [symbol, name] of names) {
    if (!/(Options|Definition|RetryPolicy)$/.test(name)) continue
    const members = checker.getDeclaredTypeOfSymbol(symbol).getProperties()
    const parameters = parametersOf(symbol)
    const typed = parameters.length === 0 ? [] : members.filter(member =>
      checker.typeToString(checker.getTypeOfSymbol(member), undefined, ts.TypeFormatFlags.NoTruncation)
        .split(/\W+/).some(word => parameters.includes(word)))
    const nameOf = (member: ts.Symbol): string => member.name
    found.set(symbol, { name, parameterCount: parameters.length, members: members.map(nameOf), typed: typed.map(nameOf), calls: [] })
  }
  for (const [symbol, name] of names) {
    for (const [callee, { parameters, declaration }] of signaturesOf(checker, symbol, name)) {
      if (isInternal(declaration)) continue
      for (const parameter of parameters) {
        const parts = alternativesOf(checker.getTypeOfSymbol(parameter))
          .flatMap(type => type.isIntersection() ? [type, ...type.types] : [type])
        const options = parts.map(type => found.get(type.aliasSymbol) ?? found.get(type.getSymbol())).find(Boolean)
        options?.calls.push(given => `${callee}(${parameters.map(one => one === parameter ? given : 'anything').join(', ')})`)
      }
    }
  }
  return [...found.values()]
}

export const parametersOf = ({ declarations }: ts.Symbol): string[] =>
  (declarations![0] as ts.InterfaceDeclaration).typeParameters?.map(({ name }) => name.text) ?? []

/** Yields an export's calls, constructors, static methods and methods, each with the expression that calls it. */
function * signaturesOf (checker: ts.TypeChecker, symbol: ts.Symbol, name: string): Generator<[string, ts.Signature]> {
  const value = checker.getTypeOfSymbol(symbol)
  for (const signature of value.getCallSignatures()) yield [name, signature]
  for (const signature of value.getConstructSignatures()) yield [`new ${name}`, signature]
  const instance = `(anything as ${typeOf({ name, parameterCount: parametersOf(symbol).length })})`
  for (const [owner, type] of [[name, value], [instance, checker.getDeclaredTypeOfSymbol(symbol)]] as const) {
    for (const member of type.getProperties().filter(member => !isPrivate(member))) {
      // The last overload is the most general one.
      const signature = checker.getTypeOfSymbol(member).getCallSignatures().at(-1)
      if (signature !== undefined) yield [`${owner}.${member.name}`, signature]
    }
  }
}
