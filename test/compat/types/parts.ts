/** Takes the compiler's types apart. A few of these fields are internal; `compare.integration.test.ts` covers them. */
import ts from 'typescript'

const { ObjectFlags, TypeFlags } = ts

const hasObjectFlag = (type: ts.Type, flag: ts.ObjectFlags): boolean =>
  (type.flags & TypeFlags.Object) !== 0 && ((type as ts.ObjectType).objectFlags & flag) !== 0

export const hasModifier = (declaration: ts.Declaration | undefined, flag: ts.ModifierFlags): boolean =>
  declaration !== undefined && (ts.getCombinedModifierFlags(declaration) & flag) !== 0

export const isObject = (type: ts.Type): boolean =>
  type.isIntersection() ? type.types.every(isObject) : (type.flags & TypeFlags.Object) !== 0

/** True for the instances of a class, and for the class itself. */
export const isClass = (type: ts.Type): boolean =>
  type.isIntersection() ? type.types.some(isClass) : ((type.getSymbol()?.flags ?? 0) & ts.SymbolFlags.Class) !== 0

/** The compiler treats a name that it cannot resolve as `any`, which would hide every change. */
export const isUnresolved = (type: ts.Type): boolean =>
  (type.flags & TypeFlags.Any) !== 0 && (type as { intrinsicName?: string }).intrinsicName !== 'any'

export const alternativesOf = (type: ts.Type): readonly ts.Type[] =>
  type.isUnion() ? type.types : type.flags & TypeFlags.Never ? [] : [type]

export const isOptional = (member: ts.Symbol): boolean => (member.flags & ts.SymbolFlags.Optional) !== 0

export const isPrivate = (member: ts.Symbol): boolean =>
  member.name.startsWith('#') || hasModifier(member.valueDeclaration, ts.ModifierFlags.Private)

/** The tag marks what only the library may use, such as the constructors of most classes. */
export const isInternal = (declaration: ts.Node | undefined): boolean =>
  declaration !== undefined && ts.getJSDocTags(declaration).some(({ tagName }) => tagName.text === 'internal')

export const isMethod = (member: ts.Symbol): boolean =>
  member.declarations?.some(node => ts.isMethodSignature(node) || ts.isMethodDeclaration(node)) === true

export function isReadonly (member: ts.Symbol): boolean {
  const { getCheckFlags, CheckFlags } = ts as unknown as {
    getCheckFlags(symbol: ts.Symbol): number
    CheckFlags: { Readonly: number }
  }
  return (getCheckFlags(member) & CheckFlags.Readonly) !== 0 ||
    hasModifier(member.valueDeclaration, ts.ModifierFlags.Readonly) ||
    (member.flags & ts.SymbolFlags.Accessor) === ts.SymbolFlags.GetAccessor
}

/** The compiler's name for a member whose key is a symbol ends in a number, which differs between the versions. */
export const nameOf = (member: ts.Symbol): string => member.name.replace(/^__@(.*)@\d+$/, '[$1]')

/** Identifies a type parameter by its place, because a new name for it breaks no program. */
export function placeOf (parameter: ts.Type): string {
  const node = parameter.symbol.declarations![0]!
  if (!ts.isTypeParameterDeclaration(node)) return 'this'
  if (ts.isInferTypeNode(node.parent)) return `infer ${node.name.text}`
  if (ts.isMappedTypeNode(node.parent)) return 'key'
  const index = (node.parent as ts.SignatureDeclaration).typeParameters!.indexOf(node)
  return `${ts.isFunctionLike(node.parent) ? 'call' : 'type'} ${index}`
}

export interface Reference {
  readonly symbol: ts.Symbol
  readonly typeArguments: readonly ts.Type[]
}

/** Returns the class or interface of which a type is an instance. */
export function instanceOf (checker: ts.TypeChecker, type: ts.Type): Reference | undefined {
  if (!hasObjectFlag(type, ObjectFlags.Reference | ObjectFlags.ClassOrInterface) || checker.isTupleType(type)) return
  const count = (type as ts.TypeReference).target?.typeParameters?.length ?? 0
  const typeArguments = count === 0 ? [] : checker.getTypeArguments(type as ts.TypeReference).slice(0, count)
  return { symbol: type.symbol, typeArguments }
}

export const aliasOf = ({ aliasSymbol, aliasTypeArguments = [] }: ts.Type): Reference | undefined =>
  aliasSymbol && { symbol: aliasSymbol, typeArguments: aliasTypeArguments }

/** A type that has no members of its own to compare. Two are equal if their operators and their operands are. */
export interface Formula {
  readonly operator: string
  readonly operands: readonly ts.Type[]
}

export function formulaOf (checker: ts.TypeChecker, type: ts.Type): Formula | undefined {
  const formula = (operator: string, ...operands: Array<ts.Type | undefined>): Formula =>
    ({ operator, operands: operands.filter(operand => operand !== undefined) })
  if (type.flags & TypeFlags.TypeParameter) return formula(placeOf(type))
  if (type.flags & TypeFlags.UniqueESSymbol) return formula(`symbol ${type.symbol.name}`)
  if (type.flags & TypeFlags.StringMapping) return formula(type.symbol.name, (type as ts.StringMappingType).type)
  if (type.flags & TypeFlags.Substitution) return formula('as', (type as ts.SubstitutionType).baseType)
  if (type.isIndexType()) return formula('keyof', type.type)
  if (type.isIntersection() && !isObject(type)) return formula('&', ...type.types)
  if (type.flags & TypeFlags.IndexedAccess) {
    const { objectType, indexType } = type as ts.IndexedAccessType
    return formula('[]', objectType, indexType)
  }
  if (type.flags & TypeFlags.TemplateLiteral) {
    const { texts, types } = type as ts.TemplateLiteralType
    return formula(JSON.stringify(texts), ...types)
  }
  if (type.flags & TypeFlags.Conditional) {
    const { checkType, extendsType, root: { node }, aliasTypeArguments = [] } = type as ts.ConditionalType
    const branches = [node.trueType, node.falseType].map(branch => checker.getTypeFromTypeNode(branch))
    return formula('?', checkType, extendsType, ...branches, ...aliasTypeArguments)
  }
  if (checker.isTupleType(type)) {
    const { readonly, elementFlags } = (type as ts.TupleTypeReference).target
    return formula(`tuple ${readonly} ${elementFlags}`, ...checker.getTypeArguments(type as ts.TypeReference))
  }
  if (!hasObjectFlag(type, ObjectFlags.Mapped)) return undefined
  // This call fills in the fields below.
  type.getProperties()
  const { constraintType, nameType, templateType, declaration: { readonlyToken, questionToken, type: template } } =
    type as ts.Type & { declaration: ts.MappedTypeNode } & Partial<Record<`${string}Type`, ts.Type>>
  if (!alternativesOf(constraintType!).some(key => key.flags & TypeFlags.InstantiableNonPrimitive || key.isIndexType())) {
    return undefined
  }
  const operator = `mapped ${readonlyToken?.kind} ${questionToken?.kind}`
  return formula(operator, constraintType, nameType, templateType ?? checker.getTypeFromTypeNode(template!))
}
