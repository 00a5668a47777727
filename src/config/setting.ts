/** Defines settings and the kinds of values that they take. No other module validates values or uses valibot. */
import * as v from 'valibot'
import { formatAddress, isHost, isWildcard, parseAddress, parseBindAddress } from '../base/address.ts'
import { isPublicUrl, pathPrefixOf } from '../base/public-url.ts'
import { valueWithoutSecrets } from '../base/text/secrets.ts'
import { expandHome, homeWarning } from './home-path.ts'
import { mistakeInAddresses, mistakeInPath } from './script-mistakes.ts'
import {
  type DurationUnit,
  exactDuration,
  exactSize,
  missingUnit,
  parseDuration,
  parseSize,
  type Quantity,
  type SizeUnit
} from '../base/text/units.ts'
import { recogniseCopies } from '../base/host/copies.ts'

/** A kind of value: its schema, and a description of the allowed values. */
export interface Kind<T> {
  readonly schema: v.GenericSchema<unknown, T>
  readonly allowed: string
  /**
   * The unit of a plain number given as an option of an embedded broker. The option's name shows it, as in
   * `logRetentionMs`. In a configuration file, a plain number may have another unit.
   */
  readonly unit?: 'ms' | 'B'
  /** Set if a value in a file is taken verbatim even when it looks like a number, such as `1.10` or `001`. */
  readonly isText?: true
  /** What the value names, if it is a place. A store is a path or a URL. */
  readonly place?: 'path' | 'store' | 'address' | undefined
}

export interface Setting<T = unknown> extends Kind<T> {
  readonly key: string
  /** The default value, in the form that a user would type. */
  readonly fallback: string | number | boolean
  /** What the help and the manual call the default, if a cluster replaces `fallback` with its own choice. */
  readonly shownDefault?: string
  readonly meaning: string
  /** An alternative key that files may use. */
  readonly alias?: string
  /** A shorter name that replaces `key` in the command-line flag. The environment variable may use either name. */
  readonly short?: string
  /** Set if the value is validated but has no effect. */
  readonly unused?: Unused
  /** Set if the value may hold secrets. Whatever prints settings must use {@link shownValue}. */
  readonly isSecret?: true
  /** Set if a small number without a unit is refused from any source. */
  readonly quantity?: Quantity
}

/** Returns a setting's value for logs, errors and other output, without its secrets. */
export function shownValue ({ isSecret }: Setting, value: unknown): unknown {
  if (isSecret === true && String(value) !== '') return '[hidden]'
  if (!Array.isArray(value) || !value.every(isFlatObject)) return masked(value)
  return value.map(entry => Object.fromEntries(Object.entries(entry).map(([key, field]) => [key, masked(field)])))
}

const isQuotable = (value: unknown): boolean =>
  [value].flat().every(item => item === null || ['string', 'number', 'boolean'].includes(typeof item))

/** A list is searched as one text, because a comma in a password may have divided it. */
function masked (value: unknown): unknown {
  const text = isQuotable(value) ? String(value) : ''
  return valueWithoutSecrets(text) === text ? value : valueWithoutSecrets(text)
}

/** Returns an unknown key for an error message. Without a space after its colon, it includes its value. */
export const shownKey = (key: string): string => key.replace(/(?<=[:=]).+/s, '***')

/** Describes a setting that existing configuration files contain, but that RingMQ does not need. */
export interface Unused {
  /** What the broker does instead. It is shown to the user after the words "has no effect:". */
  readonly instead: string
}
/** Returns the message which tells the user that a setting is ignored, and what the broker does instead. */
export const withoutEffect = ({ instead }: Unused): string => `has no effect: ${instead}`

/** Returns a schema that normalizes a value with `prepare` before `schema` validates it. */
const prepared = <T>(
  prepare: (value: unknown) => unknown,
  schema: v.GenericSchema<unknown, T>
): v.GenericSchema<unknown, T> =>
  // Objects skip `prepare`: they are never scalar values, and converting one to a string may throw.
  v.pipe(v.unknown(), v.transform(value => typeof value === 'object' ? value : prepare(value)), schema)
const wholeNumber = (min: number, max: number): v.GenericSchema<unknown, number> =>
  v.pipe(v.number() as v.GenericSchema<unknown, number>, v.integer(), v.minValue(min), v.maxValue(max))

const numberAsText = (value: unknown): unknown => typeof value === 'number' ? String(value) : value
export const text = (allowed: string, lengthMin = 0, lengthMax = 4096): Kind<string> => ({
  schema: prepared(
    numberAsText,
    v.pipe(v.string() as v.GenericSchema<unknown, string>, v.minLength(lengthMin), v.maxLength(lengthMax))
  ),
  allowed,
  isText: true
})
/** A path, in which `~` stands for the home folder, or the URL of a store. */
export const pathOrUrl = (allowed: string, lengthMin = 0): Kind<string> => {
  const { schema, ...kind } = text(allowed, lengthMin)
  return {
    ...kind,
    schema: v.pipe(schema, v.check(value => !/\p{Cc}/u.test(value)), v.transform(expandHome)),
    place: 'store'
  }
}
/** The path of a file or folder. A URL with a secret is refused, because messages and file names would show it. */
export const path = (allowed: string, lengthMin = 0): Kind<string> => {
  const { schema, ...kind } = pathOrUrl(allowed, lengthMin)
  const hasSecret = (value: string): boolean => value.includes('://') && valueWithoutSecrets(value) !== value
  return { ...kind, schema: v.pipe(schema, v.check(value => !hasSecret(value))), place: 'path' }
}
export const nodeName: Kind<string> = {
  schema: prepared(numberAsText, v.pipe(v.string() as v.GenericSchema<unknown, string>, v.regex(/^[\w.-]{1,128}$/))),
  allowed: '1 to 128 letters, digits, ".", "_" or "-"',
  isText: true
}
export const boolean: Kind<boolean> = {
  schema: prepared(
    value =>
      ({ true: true, yes: true, on: true, 1: true, false: false, no: false, off: false, 0: false })[
        String(value).trim().toLowerCase()
      ],
    v.boolean() as v.GenericSchema<unknown, boolean>
  ),
  allowed: 'true or false'
}
export const integer = (min: number, max: number): Kind<number> => ({
  schema: prepared(
    value => typeof value === 'string' && /^-?\d+$/.test(value.trim()) ? Number(value) : value,
    wholeNumber(min, max)
  ),
  allowed: `a whole number from ${min} to ${max}`
})
export const duration = (minMs: number, bare: DurationUnit = 'ms'): Kind<number> => ({
  unit: 'ms',
  schema: prepared(value => parseDuration(value, bare), wholeNumber(minMs, Number.MAX_SAFE_INTEGER)),
  allowed: `a duration such as 10ms, 5s, 5m, 24h or 7d (a number without a unit means ${bare})${
    minMs > 0 ? `, at least ${minMs} ms` : ''
  }`
})
export const size = (minBytes: number, maxBytes: number, bare: SizeUnit = 'B'): Kind<number> => ({
  unit: 'B',
  schema: prepared(value => parseSize(value, bare), wholeNumber(minBytes, maxBytes)),
  allowed: `a size from ${exactSize(minBytes)} to ${exactSize(maxBytes)}, such as 1MiB ` +
    `(a number without a unit means ${bare})`
})
/** Makes a numeric setting also accept -1 or `unlimited` for "no limit". Kafka's topic settings use -1 too. */
export const orUnlimited = (kind: Kind<number>): Kind<number> => ({
  ...kind,
  schema: prepared(
    value => String(value) === 'unlimited' || Number(value) === -1 ? -1 : value,
    v.union([v.literal(-1), kind.schema]) as v.GenericSchema<unknown, number>
  ),
  allowed: `${kind.allowed}, or -1 for no limit`
})
/** Tools that read YAML 1.1, such as Helm and Ansible, turn an unquoted `on` or `off` into a boolean. */
const choiceOf = (value: unknown): unknown =>
  typeof value === 'boolean' ? value ? 'on' : 'off' : typeof value === 'string' ? value.trim().toLowerCase() : value
export const oneOf = <const T extends string>(...values: readonly T[]): Kind<T> => ({
  schema: prepared(choiceOf, v.picklist(values) as unknown as v.GenericSchema<unknown, T>),
  allowed: `one of ${values.filter(value => value !== '').join(', ')}${
    (values as readonly string[]).includes('') ? ', or empty' : ''
  }`
})
/** Accepts `name` as another spelling of `value`. */
export const spelledAlso = <T>(kind: Kind<T>, name: string, value: T): Kind<T> => ({
  schema: prepared(given => String(given).trim().toLowerCase() === name ? value : given, kind.schema),
  allowed: kind.allowed.replace(String(value), `${name} (or ${value})`)
})
/**
 * Returns an address in its canonical form, without `http://`. An invalid address is returned unchanged, so that
 * {@link addressShape} rejects it.
 */
const canonical = (text: string): string => {
  const address = parseAddress(text.replace(/^http:\/\/(.*?)\/?$/i, '$1'))
  return address === undefined ? text : formatAddress(address)
}
const addressShape = v.check((text: string) => parseAddress(text) !== undefined)
/** A host without a port. Brackets around an IPv6 address are removed. */
const host = (isAllowed: (host: string) => boolean, allowed: string): Kind<string> => ({
  schema: prepared(
    value => typeof value === 'string' ? value.trim().replace(/^\[([\da-f:.]+)\]$/i, '$1') : value,
    v.pipe(v.string() as v.GenericSchema<unknown, string>, v.check(isAllowed))
  ),
  allowed,
  place: 'address'
})
export const bindHost = host(isHost, 'an IP address or host name, without port; 0.0.0.0: all networks')
const reachable = 'a host name or IP address that others can reach, so not 0.0.0.0 or ::'
export const advertisedHost = host(
  text => text === '' || (isHost(text) && !isWildcard(text)),
  `${reachable}, without port (advertised_port has it) and without PLAINTEXT://, or empty`
)
/** An address that other brokers can connect to, or empty. */
export const advertisedAddress: Kind<string> = {
  schema: prepared(
    value => typeof value === 'string' ? canonical(value.trim()) : value,
    v.pipe(
      v.string() as v.GenericSchema<unknown, string>,
      v.check(text => text === '' || !isWildcard(parseAddress(text)?.host ?? '::'))
    )
  ),
  place: 'address',
  allowed: `HOST:PORT with ${reachable}, or empty`
}
/** A single address, or empty. */
export const address: Kind<string> = {
  schema: prepared(
    value => typeof value === 'string' ? canonical(value.trim()) : value,
    v.union([v.literal(''), v.pipe(v.string(), addressShape)]) as unknown as v.GenericSchema<unknown, string>
  ),
  place: 'address',
  allowed: 'HOST:PORT with a port from 1 to 65535 (an IPv6 address in brackets), or empty'
}
/** An address to listen on. */
export const bindAddress: Kind<string> = {
  schema: v.pipe(v.string(), v.trim(), v.check(text => parseBindAddress(text) !== undefined)) as Kind<string>['schema'],
  allowed: 'HOST:PORT (an IPv6 address in brackets; port 0 chooses a free one)'
}
/** Normalizes a discovery endpoint, but keeps a leading `https://`, which is allowed only for etcd. */
const canonicalEndpoint = (text: string): string => {
  const [, secure] = /^https:\/\/(.*?)\/?$/i.exec(text) ?? []
  return secure === undefined ? canonical(text) : `https://${canonical(secure)}`
}
export const endpoints: Kind<readonly string[]> = {
  schema: prepared(
    value => (typeof value === 'string' ? value.split(',') : value),
    v.pipe(
      v.unknown(),
      v.transform(value =>
        Array.isArray(value)
          ? value.map(item => typeof item === 'string' ? canonicalEndpoint(item.trim()) : item).filter(item =>
            item !== ''
          )
          : value
      ),
      v.array(v.pipe(v.string(), v.check(text => parseAddress(text.replace(/^https:\/\//, '')) !== undefined))),
      v.maxLength(1000)
    ) as unknown as v.GenericSchema<unknown, readonly string[]>
  ),
  place: 'address',
  allowed: 'a list of HOST:PORT (IPv6 addresses in brackets; https://HOST:PORT for etcd with TLS), ' +
    'or one comma-separated string'
}
/** A list of addresses whose ports are optional. */
export const brokers: Kind<readonly string[]> = {
  schema: prepared(
    value => typeof value === 'string' ? value.split(',').map(part => part.trim()).filter(part => part !== '') : value,
    v.pipe(
      v.array(
        v.pipe(
          v.string(),
          v.trim(),
          v.check(text => parseAddress(text) !== undefined || parseAddress(`${text}:1`) !== undefined)
        )
      ) as unknown as v.GenericSchema<unknown, readonly string[]>,
      v.minLength(1),
      v.maxLength(1000)
    )
  ),
  place: 'address',
  allowed: 'a list of HOST or HOST:PORT (without http://; IPv6 addresses in brackets), or one comma-separated string'
}

export const orEmpty = <T>(kind: Kind<T>): Kind<T | ''> => ({
  ...kind,
  schema: v.union([v.literal(''), kind.schema]) as v.GenericSchema<unknown, T | ''>,
  allowed: `${kind.allowed}, or empty`
})
/** A list, which may also be written as one string. */
export const listOf = <T>(kind: Kind<T>, separator = ','): Kind<readonly T[]> => ({
  schema: prepared(
    value => typeof value === 'string' ? value.split(separator).filter(part => part.trim() !== '') : value,
    v.pipe(v.array(kind.schema), v.maxLength(1000)) as unknown as v.GenericSchema<unknown, readonly T[]>
  ),
  place: kind.place,
  allowed: `a list, or one string with "${separator}" between the values; each is ${kind.allowed}`
})
/**
 * A list of objects, whose fields the caller validates.
 * @param parse  converts the text of a flag or variable
 */
export const entries = <T>(countMax: number, parse: (text: string) => unknown): Kind<readonly T[]> => ({
  schema: prepared(
    value => value === '' ? [] : typeof value === 'string' ? parse(value) : value,
    v.pipe(v.array(v.custom(isFlatObject)), v.maxLength(countMax)) as unknown as v.GenericSchema<unknown, readonly T[]>
  ),
  allowed: `a list of at most ${countMax} entries with keys and values, in YAML or JSON`
})
const isScalar = (value: unknown): boolean => typeof value !== 'object' || value === null
/** Whether a value is an object without nested objects. With nesting, a YAML alias could make it contain itself. */
const isFlatObject = (value: unknown): boolean =>
  !isScalar(value) && !Array.isArray(value) && Object.values(value as object).flat().every(isScalar)
const shaped = (isAllowed: (text: string) => boolean, allowed: string, place?: 'address'): Kind<string> => ({
  schema: v.pipe(v.string(), v.trim(), v.maxLength(4096), v.check(isAllowed)) as Kind<string>['schema'],
  allowed,
  place
})
export const principal = shaped(text => /^User:(?!\*$)\P{Cc}+$/u.test(text), 'a principal such as User:alice')
export const webHost = shaped(
  text => !/[\s@/\\?#*]/.test(text) && URL.canParse(`http://${text}`),
  'a host name with an optional port, such as mq.example.com or mq.example.com:8443',
  'address'
)
export const publicUrl: Kind<string> = {
  schema: v.pipe(
    v.string(),
    v.trim(),
    v.check(isPublicUrl),
    v.transform(text => new URL(text).origin + pathPrefixOf(text))
  ) as Kind<string>['schema'],
  place: 'address',
  allowed: "an address such as https://example.com/mq, without /ui or another of the broker's own paths"
}
export const httpsUrl = shaped(
  text => {
    const url = URL.parse(text)
    return url?.protocol === 'https:' && url.username === '' && url.password === ''
  },
  'an https:// address without a user or password',
  'address'
)
const serviceUrl = shaped(text => /^https?:\/\/[^\s@?#,]+$/i.test(text) && URL.canParse(text), 'an address')
/** The instances of one service. The value is one text with commas, even if a file has a list. */
export const serviceUrls: Kind<string> = {
  schema: v.pipe(listOf(serviceUrl).schema, v.check(urls => urls.length <= 32), v.transform(urls => urls.join(','))),
  place: 'address',
  allowed: 'up to 32 http:// or https:// addresses without a user, password or query, as a list or with commas'
}
export const network = shaped(text => {
  const [, host, bits = 0] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  return v.is(v.pipe(v.string(), v.ip()), host) && Number(bits) <= (host.includes(':') ? 128 : 32)
}, 'an IP address, or a network such as 10.0.0.0/8')

export const maxInt32 = 2 ** 31 - 1
export const setting = <T>(
  key: string,
  fallback: Setting['fallback'],
  kind: Kind<T>,
  meaning: string,
  more: Pick<Setting, 'alias' | 'short' | 'unused' | 'isSecret' | 'shownDefault' | 'quantity'> = {}
): Setting<T> => ({ key, fallback, ...kind, meaning, ...more })

/** The validated values by setting name. */
export type Values<Settings extends Record<string, Setting>> = {
  readonly [Name in keyof Settings]: Settings[Name] extends Setting<infer T> ? T : never
}

export interface Given {
  readonly value: unknown
  /** The source of the value, for error messages: a file name, a flag or a variable. */
  readonly from: string
  /** The flag, variable or option that the user typed, if it was not the setting's key. */
  readonly typed?: string
}

/** The configuration is invalid. The message has one line for each problem. */
export class ConfigError extends Error {
  override name = 'ConfigError'
  /** Each entry names an invalid setting and its allowed values. */
  readonly problems: readonly string[]
  constructor (problems: readonly string[]) {
    super(problems.join('\n'))
    this.problems = problems
  }
}
recogniseCopies(ConfigError, 'ConfigError')

/**
 * Returns a hint about backslash escapes if a value has a control character. In `"C:\temp"`, the `\t` is parsed as a
 * tab, but the error message prints it as `\t` again, so the user would see nothing wrong.
 */
const hintOn = (value: unknown): string =>
  typeof value !== 'string' || !/\p{Cc}/u.test(value)
    ? ''
    : /[\r\n]$/.test(value)
    ? '; it ends with a line break or a carriage return'
    : '; \\t, \\n and the like are escapes in double quotes: write a Windows path in single quotes, or with /'

/** Formats a rejected value for an error message, without its secrets. Any key or value of an object could be one. */
export const quoted = (value: unknown): string => isQuotable(value) ? JSON.stringify(masked(value)) : 'the value'

/** Describes the small numbers that lack a unit, such as a retention of `7`, or `timeout: 5` in a file. */
export function missingUnits (settings: Record<string, Setting>, given: ReadonlyMap<string, Given>): string[] {
  return [...given].flatMap(([name, { value, from, typed }]) => {
    const { key, unit, fallback, schema, quantity } = settings[name]!
    const takesSeconds = typed === undefined && unit === 'ms' && !key.endsWith('_ms') &&
      (parseDuration(fallback) ?? 0) >= 1000
    const parsed = quantity !== undefined || takesSeconds ? v.safeParse(schema, value) : undefined
    // A plain number may count hours or days instead.
    const isPlain = parsed?.success === true && parsed.output === Number(value)
    const problem = isPlain ? missingUnit(value, quantity ?? 'setting') : undefined
    return problem === undefined ? [] : [`${typed ?? `${key} (from ${from})`}: ${problem}`]
  })
}

/** Warns of a folder named `~`. */
export function suspiciousValues (settings: Record<string, Setting>, given: ReadonlyMap<string, Given>): string[] {
  return [...given].flatMap(([name, { value, from, typed }]) => {
    const { key, place } = settings[name]!
    const warning = place === 'path' || place === 'store' ? homeWarning(String(value)) : undefined
    return warning === undefined ? [] : [`${typed ?? `${key} (from ${from})`}: ${warning}`]
  })
}

/** Describes the mistakes of scripts in paths and addresses. Invalid values are left to {@link checkValues}. */
export function mistakenPlaces (
  settings: Record<string, Setting>,
  given: ReadonlyMap<string, Given>
): { problems: string[], warnings: string[] } {
  const [problems, warnings]: [string[], string[]] = [[], []]
  for (const [name, { value, from, typed }] of given) {
    const { key, place, schema } = settings[name]!
    const parsed = place && v.safeParse(schema, value)
    if (parsed?.success !== true) continue
    const mistake = place === 'address'
      ? mistakeInAddresses([parsed.output].flat().flatMap(addressesIn))
      : mistakeInPath(place === 'store' ? String(value).trim() : String(value))
    if (mistake === undefined) continue
    const lines = mistake.isCertain ? problems : warnings
    lines.push(`${typed ?? `${key} (from ${from})`}: ${quoted(value)} ${mistake.cause}`)
  }
  return { problems, warnings }
}

/** @param item  a text with commas, or the entry of a listener */
function addressesIn (item: unknown): string[] {
  const text = typeof item === 'string' ? item : String((item as { advertised?: unknown }).advertised ?? '')
  return text.trim().split(/,(?=.)/)
}

/** Returns the given or default value of every setting, and appends a line to `problems` for each invalid one. */
export function checkValues<Settings extends Record<string, Setting>> (
  settings: Settings,
  given: ReadonlyMap<string, Given>,
  problems: string[]
): Values<Settings> {
  const values: Record<string, unknown> = {}
  for (const [name, { schema, fallback, key, allowed }] of Object.entries(settings)) {
    const { value, from, typed } = given.get(name) ?? { value: fallback, from: 'default' }
    const result = v.safeParse(schema, value)
    if (result.success) values[name] = result.output
    else {
      problems.push(
        `${typed ?? key}: ${settings[name]!.isSecret === true ? 'the value' : quoted(value)} ${
          typed === undefined ? `(from ${from}) ` : ''
        }is not allowed; allowed: ${allowed}${hintOn(value)}`
      )
    }
  }
  return values as Values<Settings>
}

/** Formats a value as it could be written in a configuration file. */
export function asWritten (value: unknown, unit: Setting['unit']): string {
  if (Array.isArray(value) && value.some(item => typeof item === 'object' || String(item).includes(','))) {
    return JSON.stringify(value)
  }
  if (typeof value !== 'number' || value < 0 || unit === undefined) return String(value)
  return unit === 'ms' ? exactDuration(value) : exactSize(value)
}
