/**
 * Decides what the ACLs allow, as Kafka's StandardAuthorizer does: an operation needs an ACL that allows it and none
 * that denies it. The exemptions for super users and the security mode `migrate` are in the gateway's `Rights`.
 */
import {
  type Acl,
  anyPrincipal,
  isTubeResource,
  isWildcard,
  Operation,
  PatternType,
  Permission,
  wildcard
} from '../protocol/domain/acl.ts'
import { canonicalAddress } from '../protocol/domain/ip-address.ts'
import { nameLengthMax } from './tables.ts'

/** The user and client address against which ACLs are matched. */
export interface Subject {
  readonly principal: string
  readonly host: string
}

export interface Explanation {
  readonly isAllowed: boolean
  /** The ACL that decides, or undefined if none matches. */
  readonly acl: Acl | undefined
}

/** An ACL prepared for fast checks, with its host normalized and its operations as bit masks. */
interface Rule {
  readonly acl: Acl
  readonly host: string
  /** A bit mask of the operations that the ACL allows, including implied ones: Read implies Describe, for example. */
  readonly allowed: number
  readonly denied: number
}

/** The rules of one principal. */
interface Patterns {
  /** The rules for each resource pattern, keyed by {@link patternKey}. */
  readonly rules: Map<string, Rule[]>
  /** Counts the prefix ACLs by the length of their prefix, so that a lookup tries only the lengths in use. */
  readonly prefixLengths: Map<number, number>
}

/** The cached authorization decisions for one principal and host. */
interface Decisions {
  /** The allowed operations, by resource type and name. */
  readonly operations: Array<Map<string, number> | undefined>
  /** The results of {@link Authorizer.any}, by resource type and operation. */
  readonly any: Map<number, boolean>
}

/** How many decisions the cache holds. One with a long name counts as several, so this limits memory use too. */
export const cachedMax = 100_000
const charactersPerEntry = 64
/** Each pair of principal and host needs its own maps. Their memory counts as this many cached decisions. */
const subjectEntries = 8

const bit = (operation: number): number => 1 << operation
const allOperations = Object.values(Operation).filter(code => code > Operation.All).reduce((a, b) => a | bit(b), 0)
const implyDescribe = bit(Operation.Read) | bit(Operation.Write) | bit(Operation.Delete) | bit(Operation.Alter)

export class Authorizer {
  /** The ACL rules of each principal. */
  readonly #patterns = new Map<string, Patterns>()
  /** The cached decisions, by principal and then host. Nesting the maps avoids building a combined key per lookup. */
  readonly #cache = new Map<string, Map<string, Decisions>>()
  #cached = 0
  readonly #separatesTubes: boolean

  /** @param separatesTubes  whether the topic `*` excludes tubes */
  constructor (acls: Iterable<Acl> = [], separatesTubes = false) {
    this.#separatesTubes = separatesTubes
    for (const acl of acls) this.add(acl)
  }

  /** The size of the cache, in the unit of {@link cachedMax}. */
  get cached (): number {
    return this.#cached
  }

  add (acl: Acl): void {
    const patterns = this.#patterns.get(acl.principal) ?? { rules: new Map(), prefixLengths: new Map() }
    const key = patternKey(acl.resourceType, acl.patternType, acl.resourceName)
    const rules = patterns.rules.get(key)
    if (rules === undefined) patterns.rules.set(key, [ruleOf(acl)])
    else rules.push(ruleOf(acl))
    this.#patterns.set(acl.principal, patterns)
    this.#changed(patterns, acl, 1)
  }

  /** @param acl  the very object that was added */
  remove (acl: Acl): void {
    const patterns = this.#patterns.get(acl.principal)!
    const key = patternKey(acl.resourceType, acl.patternType, acl.resourceName)
    const rules = patterns.rules.get(key)!
    rules.splice(rules.findIndex(rule => rule.acl === acl), 1)
    if (rules.length === 0) patterns.rules.delete(key)
    if (patterns.rules.size === 0) this.#patterns.delete(acl.principal)
    this.#changed(patterns, acl, -1)
  }

  /**
   * Returns the allowed operations, each as the bit `1 << operation`. They may include operations that mean nothing for
   * the resource type. If an Allow ACL matches, the result is cached, so a repeated call allocates nothing.
   */
  operations (subject: Subject, type: number, name: string): number {
    const known = this.#cache.get(subject.principal)?.get(subject.host)?.operations[type]?.get(name)
    if (known !== undefined) return known
    let allowed = 0
    let denied = 0
    for (const rule of this.#matching(subject, type, name)) {
      allowed |= rule.allowed
      denied |= rule.denied
    }
    // Names that no ACL allows are not cached, because clients can make up any number of them. Nor are very long names,
    // which would collide because V8 hashes them by their length alone.
    if (allowed !== 0 && name.length <= nameLengthMax) {
      const { operations } = this.#decisionsWithCapacity(subject, name)
      ;(operations[type] ??= new Map()).set(name, allowed & ~denied)
    }
    return allowed & ~denied
  }

  allows (subject: Subject, operation: number, type: number, name: string): boolean {
    return (this.operations(subject, type, name) & bit(operation)) !== 0
  }

  /** Whether the operation is allowed on at least one resource of the type, which need not exist. */
  any (subject: Subject, operation: number, type: number): boolean {
    const key = type << 8 | operation
    const known = this.#cache.get(subject.principal)?.get(subject.host)?.any.get(key)
    if (known !== undefined) return known
    const isAllowed = this.#isAnyAllowed(subject, operation, type)
    this.#decisionsWithCapacity(subject, '').any.set(key, isAllowed)
    return isAllowed
  }

  /** Returns the decision of {@link allows} with its reason. It is not cached. */
  explain (subject: Subject, operation: number, type: number, name: string): Explanation {
    const rules = this.#matching(subject, type, name)
    const denying = rules.find(({ denied }) => (denied & bit(operation)) !== 0)
    const deciding = denying ?? rules.find(({ allowed }) => (allowed & bit(operation)) !== 0)
    return { isAllowed: deciding !== denying, acl: deciding?.acl }
  }

  /** Returns the ACLs that apply to the subject, on any resource. */
  aclsOf (subject: Subject): Acl[] {
    const host = hostOf(subject)
    return this.#patternsOf(subject).flatMap(({ rules }) => [...rules.values()].flat())
      .filter(rule => isFor(rule, host)).map(({ acl }) => acl)
  }

  #isAnyAllowed (subject: Subject, operation: number, type: number): boolean {
    const host = hostOf(subject)
    for (const patterns of this.#patternsOf(subject)) {
      for (const rules of patterns.rules.values()) {
        const { resourceType, patternType, resourceName } = rules[0]!.acl
        if (resourceType !== type || !rules.some(rule => isFor(rule, host) && (rule.allowed & bit(operation)) !== 0)) {
          continue
        }
        // These rules allow the operation on at least one name, unless a single Deny ACL covers all their names.
        const isOneName = patternType === PatternType.Literal && resourceName !== wildcard
        const covering = this.#matching(subject, type, resourceName).filter(({ acl }) =>
          isOneName || isWildcard(acl) || (patternType === PatternType.Prefixed && acl.patternType === patternType)
        )
        if (covering.every(({ denied }) => (denied & bit(operation)) === 0)) return true
      }
    }
    return false
  }

  #matching (subject: Subject, type: number, name: string): Rule[] {
    const found: Rule[] = []
    for (const { rules, prefixLengths } of this.#patternsOf(subject)) {
      const add = (patternType: number, pattern: string): void => {
        for (const rule of rules.get(patternKey(type, patternType, pattern)) ?? []) found.push(rule)
      }
      add(PatternType.Literal, name)
      if (!this.#separatesTubes || !isTubeResource(type, name)) add(PatternType.Literal, wildcard)
      for (const length of prefixLengths.keys()) {
        if (length <= name.length) add(PatternType.Prefixed, name.slice(0, length))
      }
    }
    if (found.length === 0) return found
    const host = hostOf(subject)
    return found.filter(rule => isFor(rule, host))
  }

  #patternsOf ({ principal }: Subject): Patterns[] {
    return [this.#patterns.get(principal), this.#patterns.get(anyPrincipal)].filter(patterns => patterns !== undefined)
  }

  /** Returns a client's cached decisions, with room reserved for one about `name`. Clears the cache first if full. */
  #decisionsWithCapacity ({ principal, host }: Subject, name: string): Decisions {
    const forName = entriesOf(name)
    const forSubject = subjectEntries + entriesOf(principal) + entriesOf(host)
    if (this.#cached + forName + forSubject > cachedMax) this.#forget()
    this.#cached += forName
    const hosts = this.#cache.get(principal) ?? new Map<string, Decisions>()
    let decisions = hosts.get(host)
    if (decisions === undefined) {
      this.#cached += forSubject
      this.#cache.set(principal, hosts.set(host, decisions = { operations: [], any: new Map() }))
    }
    return decisions
  }

  #changed ({ prefixLengths }: Patterns, { patternType, resourceName: { length } }: Acl, change: 1 | -1): void {
    this.#forget()
    if (patternType !== PatternType.Prefixed) return
    const count = (prefixLengths.get(length) ?? 0) + change
    if (count === 0) prefixLengths.delete(length)
    else prefixLengths.set(length, count)
  }

  #forget (): void {
    if (this.#cached > 0) this.#cache.clear()
    this.#cached = 0
  }
}

function ruleOf (acl: Acl): Rule {
  const host = hostOf(acl)
  const named = acl.operation === Operation.All ? allOperations : bit(acl.operation)
  if (acl.permissionType !== Permission.Allow) return { acl, host, allowed: 0, denied: named }
  const describe = (named & implyDescribe) === 0 ? 0 : bit(Operation.Describe)
  const describeConfigs = acl.operation === Operation.AlterConfigs ? bit(Operation.DescribeConfigs) : 0
  return { acl, host, allowed: named | describe | describeConfigs, denied: 0 }
}

const patternKey = (type: number, patternType: number, name: string): string => `${type} ${patternType} ${name}`
const hostOf = ({ host }: Subject): string => host.includes(':') ? canonicalAddress(host) ?? host : host
const isFor = (rule: Rule, host: string): boolean => rule.host === wildcard || rule.host === host
const entriesOf = (text: string): number => 1 + Math.floor(text.length / charactersPerEntry)
