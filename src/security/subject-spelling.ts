/**
 * Recognizes a certificate subject that was copied from a tool with another spelling, such as `CN = a, O = b`.
 * Principals are compared as texts, so an ACL or a quota for it would never apply.
 */
import type { ListenerConfig } from '../config/listeners.ts'
import { subjectRules } from '../config/subject-rules.ts'
import { principalOf } from './caller.ts'
import { nameLengthMax } from './tables.ts'

type Listeners = ReadonlyArray<Pick<ListenerConfig, 'principal' | 'mappingRules'>>

const emailOid = '1.2.840.113549.1.9.1'
const usualTypes = new Map([
  ...['CN', 'O', 'OU', 'C', 'L', 'ST', 'DC', 'street', 'serialNumber', 'emailAddress']
    .map(type => [type.toUpperCase(), type] as const),
  ['S', 'ST'],
  ['E', 'emailAddress']
])
/** Matches one attribute of a certificate subject, such as `CN = a,`, and captures its type, value and separator. */
const attribute = / *([\w.]+) *= *(?! )("[^"]*"|(?:\\.|[^\\])*?) *(?:([,+])(?= *[\w.]+ *=)|$)/gsy

/** Rewrites a principal that is a certificate subject as these listeners would spell it. Others are unchanged. */
export function respelled (principal: string, listeners: Listeners): string {
  if (principal.length > nameLengthMax) return principal
  const name = /^User:(?:subject=)?([ /]*[\w.]+ *=.*)$/s.exec(principal)?.[1]
  if (name === undefined || listeners.some(listener => listener.principal === principal)) return principal
  const rules = listeners.flatMap(({ mappingRules }) => mappingRules === undefined ? [] : subjectRules(mappingRules))
  if (rules.some(({ addsSpaces }) => addsSpaces)) return principal
  const subject = name.startsWith('/') ? name.split(/\/(?=[\w.]+=)/).slice(1).reverse().join() : name
  return principalOf(subject.replaceAll(attribute, (_, type: string, given: string, separator: string = '') => {
    const value = given.replace(/^"(.*)"$/s, '$1').replaceAll(/\\.|[,+;<>]/gs, text => text.padStart(2, '\\'))
    // Keep an attribute name such as `CN` as written: mapping rules may change its case or use Java's name for it.
    if (rules.length > 0) return `${type}=${value}${separator}`
    return type === emailOid && value.startsWith('#16')
      ? `emailAddress=${Buffer.from(value.slice(5), 'hex').toString()}${separator}`
      : `${usualTypes.get(type.toUpperCase()) ?? type}=${value}${separator}`
  }))
}

/** Returns why no client can have this principal, or undefined if one can. */
export function spellingProblem (principal: string, listeners: Listeners = []): string | undefined {
  const usual = respelled(principal, listeners)
  return usual === principal
    ? undefined
    : `no certificate gives the principal "${principal}"; write "${usual}", in the order that "ringmq whoami" prints`
}
