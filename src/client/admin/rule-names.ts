/**
 * Parses the principals, hosts and names of ACLs and quotas, for the SDK, the command line, HTTP and the console.
 * Brokers store any text and compare it as it is, as Kafka does, so a mistaken spelling would make a rule that looks
 * right and never applies. Each parser returns what to store, or throws INVALID_ARGUMENT.
 */
import { tubeResource, wildcard } from '../../protocol/domain/acl.ts'
import { canonicalAddress } from '../../protocol/domain/ip-address.ts'
import { principalOf } from '../../protocol/domain/user-names.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'

/** Returns undefined if `parse` refuses its text. */
export function unlessRefused<Result> (parse: () => Result): Result | undefined {
  try {
    return parse()
  } catch (error) {
    if (!(error instanceof RingMQError)) throw error
    return undefined
  }
}

/** Only the name of a certificate, such as `CN=*.example.com` or `*.example.com`, has a star of its own. */
export const isUserPattern = (name: string): boolean => name.includes(wildcard) && !/^\*$|(^|=)\*\./.test(name)

/** Returns a user's name without `User:`, which is optional, because no local user's name has a colon. */
export function parseUser (text: string, field = 'user'): string {
  const name = text.replace(/^user:/i, '')
  if (isUserPattern(name)) throw invalidArgument(field, text, "a whole name, or '*' for all; users have no prefixes")
  if (/^(oauth:)?(\s|$)|\s$|^user:/i.test(name)) {
    throw invalidArgument(field, text, 'a name such as shop, CN=mailer or oauth:SUBJECT, without spaces around it')
  }
  // Some of Kafka's authorizers have further types of principals, as in `Group:admins`.
  if (name === text && /^([A-Z][A-Za-z]*|group|role):/.test(name)) {
    throw invalidArgument(
      field,
      text,
      `a user such as shop, CN=mailer or oauth:SUBJECT, or User:${name} if one has that name`
    )
  }
  return name
}

export const parsePrincipal = (text: string, field = 'principal'): string => principalOf(parseUser(text, field))

/** Returns an IP address or `*`. */
export function parseHost (text: string, field = 'host'): string {
  const host = text.trim()
  const address = host === wildcard ? host : canonicalAddress(host)
  if (address === undefined || address === '0.0.0.0' || address === '::') {
    throw invalidArgument(field, text, "one IP address, or '*' for any; host names and ranges would never match")
  }
  // Java writes all eight groups of an IPv6 address, and Kafka's brokers compare the texts.
  return /^([\da-f]{1,4}:){7}[\da-f]{1,4}$/.test(host) ? host : address
}

/**
 * Returns the name of a group, tube or the like, a prefix with its star, or a star alone. It refuses what is probably a
 * list, a glob or a regular expression.
 */
export function parseName (text: string, field: string): string {
  if (!/^$|^\s|\s$|,|\*.|(^|[_-])\.\*$/s.test(text)) return text
  throw invalidArgument(field, text, "one name without spaces around it, a prefix such as 'shop-*', or '*'")
}

/** Whether a topic or tube can have this name, or begin with it. */
export const fitsTopics = (name: string, isPrefix: boolean): boolean =>
  /^[\w.-]{1,249}$/.test(name) ||
  (isPrefix ? tubeResource('').startsWith(name) : name === wildcard) ||
  (name.startsWith(tubeResource('')) && name !== tubeResource(''))
