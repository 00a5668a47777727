/**
 * Compares the exported types of a release with those of a later version, member by member. The compiler's
 * assignability cannot do that: it lets `any`, a lost optional member and a method's narrower parameter pass, and it
 * rejects two copies of a class with private members.
 */
import ts from 'typescript'
import type { EntryPoints } from './declarations.ts'
import {
  aliasOf, alternativesOf, formulaOf, hasModifier, instanceOf, isClass, isInternal, isMethod, isObject, isOptional, isPrivate,
  isReadonly, isUnresolved, nameOf, type Reference
} from './parts.ts'

interface Place {
  /** Such as `Admin.createTopic(topic).name`. A call's result is `NAME()`. */
  readonly path: string
  /** Whether the user's program supplies the value. It then implements the methods too. */
  readonly isInput: boolean
  /** True inside a parameter of the library's own calls, which may accept more. */
  readonly mayWiden: boolean
}

/** What the library has made itself may gain members, and its calls may accept more. */
type Maker = 'library' | 'anyone'

const depthMax = 200

const at = (place: Place, step: string): Place => ({ ...place, path: place.path + step })
const exactly = (place: Place): Place => ({ ...place, mayWiden: false })
const fewest = (attempts: string[][]): string[] | undefined => attempts.sort((a, b) => a.length - b.length)[0]

/** Returns a line for each change that can stop a program of the release from compiling. It begins with the path. */
export const compareExports = (program: ts.Program, released: EntryPoints, later: EntryPoints): string[] =>
  new Comparison(program).run(released, later)

class Comparison {
  readonly #program: ts.Program
  readonly #checker: ts.TypeChecker
  readonly #changes: string[] = []
  /** The later symbol of each exported type. */
  readonly #successors = new Map<ts.Symbol, ts.Symbol>()
  /** The exported types that a program passes to the library. */
  readonly #inputs = new Set<ts.Symbol>()
  /** Type parameters that the release lacks. Its programs get their defaults. */
  readonly #defaults = new Map<ts.Type, ts.Type>()
  /** The pairs that are being compared. A recursive type meets its own pair again, which then counts as equal. */
  readonly #open: Array<readonly [ts.Type, ts.Type]> = []

  constructor (program: ts.Program) {
    this.#program = program
    this.#checker = program.getTypeChecker()
  }

  run (released: EntryPoints, later: EntryPoints): string[] {
    const values = new Map<ts.Symbol, ts.Symbol>()
    for (const [entry, file] of Object.entries(released)) {
      const successors = this.#exportsOf(later[entry]!)
      for (const [name, { symbol, isValue }] of this.#exportsOf(file)) {
        const next = successors.get(name)
        const isType = (symbol.flags & ts.SymbolFlags.Type) !== 0
        if (next === undefined || (isValue && !next.isValue) || (isType && !(next.symbol.flags & ts.SymbolFlags.Type))) {
          this.#changes.push(`${name}: is no longer exported by ${entry}`)
          continue
        }
        if (isType) this.#successors.set(symbol, next.symbol)
        if (isValue) values.set(symbol, next.symbol)
      }
    }
    for (const symbol of this.#successors.keys()) this.#compareExportedType(symbol, false)
    for (const [old, next] of values) {
      const place = { path: old.name, isInput: false, mayWiden: false }
      this.#compare(this.#checker.getTypeOfSymbol(old), this.#checker.getTypeOfSymbol(next), place, 'library')
    }
    // The set grows during this loop.
    for (const symbol of this.#inputs) this.#compareExportedType(symbol, true)
    return [...new Set(this.#changes)].sort()
  }

  #exportsOf (file: string): Map<string, { symbol: ts.Symbol, isValue: boolean }> {
    const checker = this.#checker
    const module = checker.getSymbolAtLocation(this.#program.getSourceFile(file)!)!
    return new Map(checker.getExportsOfModule(module).map(exported => [exported.name, {
      symbol: exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported,
      isValue: checker.getTypeOfSymbol(module).getProperty(exported.name) !== undefined
    }]))
  }

  #compareExportedType (symbol: ts.Symbol, isInput: boolean): void {
    const [successor, place] = [this.#successors.get(symbol)!, { path: symbol.name, isInput, mayWiden: false }]
    this.#compareTypeParameters(this.#typeParametersOf(symbol), this.#typeParametersOf(successor), place)
    const [old, next] = [symbol, successor].map(symbol => this.#checker.getDeclaredTypeOfSymbol(symbol))
    if (!this.#compareByName(old!, next!, place, symbol)) this.#compareStructure(old!, next!, place, 'anyone')
  }

  #typeParametersOf ({ declarations }: ts.Symbol): ts.Type[] {
    const nodes = declarations!.map(node => (node as ts.InterfaceDeclaration).typeParameters).find(Boolean) ?? []
    return nodes.map(node => this.#checker.getTypeAtLocation(node))
  }

  #compareTypeParameters (old: readonly ts.Type[], next: readonly ts.Type[], place: Place): void {
    const checker = this.#checker
    const boundOf = ({ symbol }: ts.Type): ts.Type => {
      const { constraint } = symbol.declarations![0] as ts.TypeParameterDeclaration
      return constraint === undefined ? checker.getUnknownType() : checker.getTypeFromTypeNode(constraint)
    }
    for (const added of next.slice(old.length)) {
      const fallback = added.getDefault()
      if (fallback === undefined) this.#report(at(place, `<${added.symbol.name}>`), 'is new and required')
      else this.#defaults.set(added, fallback)
    }
    for (const [index, parameter] of old.entries()) {
      const [successor, here] = [next[index], at(place, `<${parameter.symbol.name}>`)]
      if (successor === undefined) return this.#report(here, 'is gone')
      this.#compare(boundOf(parameter), boundOf(successor), here)
      const [fallback, nextFallback] = [parameter.getDefault(), successor.getDefault()]
      if (fallback === undefined) continue
      if (nextFallback === undefined) this.#report(here, 'has lost its default')
      else this.#compare(fallback, nextFallback, exactly(here))
    }
  }

  #compare (old: ts.Type, next: ts.Type, place: Place, maker: Maker = 'anyone'): void {
    next = this.#withoutAdded(next)
    if (isUnresolved(old) || isUnresolved(next)) return this.#report(place, 'cannot be resolved')
    if (old === next || this.#open.some(pair => pair[0] === old && pair[1] === next)) return
    if (this.#open.length === depthMax) throw new Error(`${place.path} expands without end`)
    this.#open.push([old, next])
    if (!this.#compareByName(old, next, place)) this.#compareStructure(old, next, place, maker)
    this.#open.pop()
  }

  /** Resolves a type parameter that the release lacks, or a member of one that covers the rest of its union. */
  #withoutAdded (type: ts.Type): ts.Type {
    const alternatives = alternativesOf(type)
    const indexed = alternatives.find(one => this.#defaults.has((one as ts.IndexedAccessType).objectType))
    // A program that writes the released type arguments, as in `typeof Task<Mail>`, gets the default `never`.
    const isNever = indexed && this.#defaults.get((indexed as ts.IndexedAccessType).objectType)!.flags & ts.TypeFlags.Never
    if (isNever && alternatives.length === 2) return alternatives.find(one => one !== indexed)!
    const member = indexed?.getConstraint()
    const isCovering = member && alternatives.every(one => this.#checker.isTypeAssignableTo(one, member))
    return isCovering ? member : this.#defaults.get(type) ?? type
  }

  /**
   * Compares only the type arguments if both sides name the same type: one of Node.js or of a package, or an export,
   * whose changes are reported under its own name. Returns whether they do.
   * @param own  the export whose turn it is
   */
  #compareByName (old: ts.Type, next: ts.Type, place: Place, own?: ts.Symbol): boolean {
    const references = (type: ts.Type): Array<Reference | undefined> => [aliasOf(type), instanceOf(this.#checker, type)]
    const successors = references(next)
    for (const [kind, reference] of references(old).entries()) {
      const successor = successors[kind]
      if (reference === undefined || reference.symbol === own) continue
      if (successor?.typeArguments.length !== reference.typeArguments.length) continue
      const isExport = this.#successors.get(reference.symbol) === successor.symbol
      // An alias such as `Omit` is compared by the members that it yields.
      if (!isExport && (reference.symbol !== successor.symbol || kind === 0)) continue
      if (isExport && place.isInput) this.#inputs.add(reference.symbol)
      const inside = isExport ? exactly(place) : this.#checker.isArrayType(old) ? at(place, '[]') : place
      for (const [index, argument] of reference.typeArguments.entries()) {
        this.#compare(argument, successor.typeArguments[index]!, inside)
      }
      return true
    }
    return false
  }

  #compareStructure (old: ts.Type, next: ts.Type, place: Place, maker: Maker): void {
    const checker = this.#checker
    if (old === next || (place.mayWiden && next.flags & (ts.TypeFlags.Unknown | ts.TypeFlags.Any))) return
    if (old.isUnion() || next.isUnion()) return this.#compareUnions(old, next, place, maker)
    const [formula, nextFormula] = [formulaOf(checker, old), formulaOf(checker, next)]
    if (formula && formula.operator === nextFormula?.operator && formula.operands.length === nextFormula.operands.length) {
      for (const [index, operand] of formula.operands.entries()) {
        this.#compare(operand, nextFormula.operands[index]!, exactly(place))
      }
    } else if (place.mayWiden && checker.isArrayType(old) && instanceOf(checker, next)?.symbol.name === 'ReadonlyArray') {
      this.#compare(old.getNumberIndexType()!, next.getNumberIndexType()!, at(place, '[]'))
    } else if (!formula && !nextFormula && this.#isOwnObject(old) && this.#isOwnObject(next)) {
      this.#compareObjects(old, next, place, isClass(old) ? 'library' : maker)
    } else if (!place.mayWiden || old.flags & ts.TypeFlags.Any || !checker.isTypeAssignableTo(old, next)) {
      this.#report(place, `was ${this.#textOf(old)}, and is ${this.#textOf(next)}`)
    }
  }

  #isOwnObject (type: ts.Type): boolean {
    const file = instanceOf(this.#checker, type)?.symbol.declarations![0]!.getSourceFile()
    return isObject(type) && file?.fileName.includes('/node_modules/') !== true
  }

  #compareUnions (old: ts.Type, next: ts.Type, place: Place, maker: Maker): void {
    const [before, after] = [alternativesOf(old), alternativesOf(next).flatMap(type =>
      alternativesOf(this.#defaults.get(type) ?? type))]
    const changesOf = (one: ts.Type, other: ts.Type): string[] => this.#try(() => this.#compare(one, other, place, maker))
    const isKept = (one: ts.Type, other: ts.Type): boolean => changesOf(one, other).length === 0
    // A union such as `'A' | (string & {})` has always included every other string.
    const wasIncluded = (other: ts.Type): boolean =>
      other.isStringLiteral() && before.some(one => one.isIntersection() && this.#checker.isTypeAssignableTo(other, one))
    const lost = before.filter(one => !after.includes(one) && !after.some(other => isKept(one, other)))
    const added = after.filter(other => !before.includes(other) && !wasIncluded(other) && !before.some(one => isKept(one, other)))
    if (lost.length === added.length && [...lost, ...added].every(isObject)) {
      // Each of these objects has changed inside, and the most similar successor shows where.
      for (const one of lost) this.#changes.push(...fewest(added.map(other => changesOf(one, other)))!)
      return
    }
    if (lost.length > 0) this.#report(place, `has lost ${this.#textOf(...lost)}`)
    if (added.length > 0 && !place.mayWiden) this.#report(place, `has gained ${this.#textOf(...added)}`)
  }

  #compareObjects (old: ts.Type, next: ts.Type, place: Place, maker: Maker): void {
    const checker = this.#checker
    const added = new Map(next.getProperties().map(member => [nameOf(member), member]))
    for (const member of old.getProperties()) {
      const [successor, here] = [added.get(nameOf(member)), at(place, `.${nameOf(member)}`)]
      added.delete(nameOf(member))
      if (isPrivate(member) || isInternal(member.valueDeclaration) || member.flags & ts.SymbolFlags.Prototype) continue
      if (successor === undefined || isPrivate(successor)) this.#report(here, 'is gone')
      else this.#compareMembers(member, successor, maker === 'library' ? { ...here, isInput: false } : here)
    }
    // No program can implement an interface that inherits a class's private members.
    const isSealed = maker === 'library' || old.getProperties().some(isPrivate)
    for (const [name, member] of added) {
      const mayBeAdded = isSealed && !hasModifier(member.valueDeclaration, ts.ModifierFlags.Abstract)
      if (!isOptional(member) && !mayBeAdded) this.#report(at(place, `.${name}`), 'is new and required')
    }
    for (const { keyType } of [old, next].flatMap(type => checker.getIndexInfosOfType(type))) {
      const [before, after] = [old, next].map(type =>
        checker.getIndexInfosOfType(type).find(index => index.keyType === keyType))
      const here = at(place, `[${checker.typeToString(keyType)}]`)
      if (before === undefined || after === undefined) this.#report(here, before ? 'is gone' : 'is new')
      else if (after.isReadonly && !before.isReadonly && !place.mayWiden) this.#report(here, 'has become readonly')
      else this.#compare(before.type, after.type, here)
    }
    this.#compareOverloads(old.getCallSignatures(), next.getCallSignatures(), place, maker)
    const constructorsOf = (type: ts.Type): ts.Signature[] =>
      type.getConstructSignatures().filter(({ declaration }) =>
        !hasModifier(declaration, ts.ModifierFlags.NonPublicAccessibilityModifier) && !isInternal(declaration))
    this.#compareOverloads(constructorsOf(old), constructorsOf(next), at(place, '.constructor'), maker)
  }

  #compareMembers (old: ts.Symbol, next: ts.Symbol, place: Place): void {
    const isProtected = (member: ts.Symbol): boolean => hasModifier(member.valueDeclaration, ts.ModifierFlags.Protected)
    if (isOptional(old) && !isOptional(next)) return this.#report(place, 'has become required')
    if (!isOptional(old) && isOptional(next) && !place.mayWiden) return this.#report(place, 'has become optional')
    if (!isReadonly(old) && isReadonly(next) && !place.mayWiden) this.#report(place, 'has become readonly')
    if (!isProtected(old) && isProtected(next)) this.#report(place, 'has become protected')
    const maker = isMethod(old) && isMethod(next) && !place.isInput ? 'library' : 'anyone'
    this.#compare(this.#checker.getTypeOfSymbol(old), this.#checker.getTypeOfSymbol(next), place, maker)
  }

  #compareOverloads (old: readonly ts.Signature[], next: readonly ts.Signature[], place: Place, maker: Maker): void {
    // See uses.ts for the programs that an overload breaks.
    if (next.length > old.length && (old.length > 0 || maker === 'anyone')) this.#report(place, 'has a new signature')
    for (const signature of old) {
      const attempts = next.map(successor => this.#try(() => this.#compareSignatures(signature, successor, place, maker)))
      this.#changes.push(...fewest(attempts) ?? [`${place.path}: cannot be called`])
    }
  }

  #compareSignatures (old: ts.Signature, next: ts.Signature, place: Place, maker: Maker): void {
    const checker = this.#checker
    const input = { path: place.path, isInput: !place.isInput, mayWiden: maker === 'library' }
    const formOf = (parameter: ts.Symbol): string => {
      const node = parameter.valueDeclaration as ts.ParameterDeclaration | undefined
      return node?.dotDotDotToken ? 'a rest parameter' : node && checker.isOptionalParameter(node) ? 'optional' : 'required'
    }
    this.#compareTypeParameters(old.typeParameters ?? [], next.typeParameters ?? [], input)
    // In a call that has become generic, `Parameters` and `ReturnType` see the constraints, and not the defaults.
    const generic = old.typeParameters === undefined ? next.typeParameters ?? [] : []
    for (const added of generic) this.#defaults.set(added, added.getConstraint() ?? checker.getUnknownType())
    for (const [index, parameter] of old.parameters.entries()) {
      const [successor, here] = [next.parameters[index], at(input, `(${parameter.name})`)]
      if (successor === undefined) this.#report(here, 'is gone')
      else if (formOf(parameter) !== formOf(successor) &&
        !(input.mayWiden && formOf(parameter) === 'required' && formOf(successor) === 'optional')) {
        this.#report(here, `has become ${formOf(successor)}`)
      } else this.#compare(checker.getTypeOfSymbol(parameter), checker.getTypeOfSymbol(successor), here)
    }
    for (const added of next.parameters.slice(old.parameters.length)) {
      if (formOf(added) === 'required') this.#report(at(input, `(${added.name})`), 'is new and required')
    }
    const thisOf = ({ thisParameter }: ts.Signature): ts.Type =>
      thisParameter ? checker.getTypeOfSymbol(thisParameter) : checker.getVoidType()
    this.#compare(thisOf(old), thisOf(next), at(input, '(this)'))
    const resultOf = (signature: ts.Signature): ts.Type =>
      checker.getTypePredicateOfSignature(signature)?.type ?? signature.getReturnType()
    this.#compare(resultOf(old), resultOf(next), at(place, '()'))
    for (const added of generic) this.#defaults.delete(added)
  }

  /** Returns the changes that a comparison finds, without reporting them. */
  #try (compare: () => void): string[] {
    const count = this.#changes.length
    compare()
    return this.#changes.splice(count)
  }

  #textOf (...alternatives: ts.Type[]): string {
    return alternatives.map(type => this.#checker.typeToString(type)).join(' | ')
  }

  #report ({ path }: Place, change: string): void {
    this.#changes.push(`${path}: ${change}`)
  }
}
