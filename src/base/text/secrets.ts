/**
 * Keeps passwords out of errors, logs and dumps. A sentence of unknown origin can only be searched for patterns.
 * A value that a user has given has known ends, so everything in it that could be a secret is masked.
 */
import { printable } from './printable.ts'

/**
 * Patterns that find passwords. A URL parser would not do, because the text is often shown precisely because it is not
 * a valid URL. A password may contain any character, including `@`, `/` and `#`, so it extends to the last `@`.
 */
const secrets: readonly RegExp[] = [
  // scheme://user:password@host. If the password looks like a port, the match ends at the next space, so that the rest
  // of the sentence is not masked.
  /(:\/\/[^\s:/]{0,256}:)(?:(?!\d+(?:[/\s]|$)).{0,1024}|\S{0,1024})(?=@)/g,
  // scheme://token@host
  /(:\/\/)[^\s:/@]{1,1024}(?=@)/g,
  // user:password@host, as in the data source names of Go's drivers
  /((?:^|[\s"'(,=])[\w.%+-]{0,256}:)(?!\/\/)\S{1,1024}(?=@)/g,
  // A parameter of a query or connection string, such as ?password=… or Pwd=…;
  /((?:pass(?:word|wd)?|pwd|secret|token|api_?key)=)[^\s&;"']+/gi
]

/** Returns the text with `***` in place of the passwords of all URLs and connection strings in it. */
export function withoutSecrets (text: string): string {
  return secrets.reduce((masked, secret) => masked.replace(secret, '$1***'), text)
}

const scheme = /^\s*(?:[\w+.-]+:)+[/\\]+/
/** Paths, principals and mapping rules may contain `:`, `@` and `?` without being addresses. */
const noAddress = /^(?:[/\\.~]|[A-Za-z]:[/\\]|User:|oauth:|RULE:)/
/** A property such as `password=` in a connection string or JAAS line, or the head of a private key in PEM. */
const secretName = /(?:pass(?:word|wd|phrase)?|pwd|secret|token|api_?key|user\.info) *=|PRIVATE KEY-----/i
/** The options of an S3 store are the only query that is known to be harmless. */
const harmlessOption =
  /^(?:|credentials=auto|addressing=(?:path|virtual)|(?:endpoint|region|profile|encryption|kms_key)=[\w.:/[\]-]+)$/
const isHarmless = (query: string): boolean => query.split('&').every(option => harmlessOption.test(option))

/**
 * Returns a value with `***` in place of an address's login, query and fragment, and of what follows a password's name.
 * The login includes the user's name, which may be a key or token.
 */
export function valueWithoutSecrets (value: string): string {
  const { login, tail } = secretsIn(value)
  const head = value.slice(0, value.length - tail.length)
  return head.replace(login, login && '***@') + (tail && '***')
}

/** Masks the secrets of given values in a text that may quote them. */
export function withoutSecretsOf (values: readonly string[], text: string): string {
  for (const value of values) {
    const { login, tail } = secretsIn(value)
    // A short secret must not be found in other words, so it is sought together with the characters before it.
    const lead = value.slice(0, value.length - tail.length).slice(-2)
    for (const secret of spellingsOf(tail && lead + tail)) text = text.replaceAll(secret, () => `${lead}***`)
    for (const secret of spellingsOf(login)) text = text.replaceAll(secret, '***@')
  }
  return text
}

/** A message may quote a text as it is, as a normalized path or as a list's first item, in lower case or as JSON. */
const spellingsOf = (text: string): string[] =>
  [text, text.replaceAll(/\/+/g, '/'), /^[^,]*[:?#=][^,]+/.exec(text)?.[0] ?? '']
    .flatMap(form => form === '' ? [] : [form, form.toLowerCase()])
    .flatMap(form => [JSON.stringify(form).slice(1, -1), printable(form)])

/** Returns a value's login with its `@`, and the secret end of the value. Each is empty if there is none. */
function secretsIn (value: string): { readonly login: string, readonly tail: string } {
  const named = secretName.exec(value)
  const afterName = named === null ? '' : value.slice(named.index + named[0].length)
  if (noAddress.test(value)) return { login: '', tail: afterName }
  const rest = value.replace(scheme, '')
  const beforeHost = rest.slice(0, rest.lastIndexOf('@') + 1)
  // Without a colon the value is an email address, and an @ after the first slash is a part of a path.
  const login = beforeHost.includes(':') || (value.includes(':') && !beforeHost.includes('/')) ? beforeHost : ''
  const [, address = '', query = ''] = /^([^\s?#]*)[?#](.*)/s.exec(rest.slice(login.length)) ?? []
  const isUrl = rest !== value || login !== '' || /^[\w[].*[:/.]/.test(address)
  // YAML cuts a password at a comment, and a list does so at a comma. Its start then stands in place of a port.
  const [, noPort = ''] = rest !== value && login === '' ? /^[^:/[]+:(?!\d*(?:[/?#,\s]|$))(.*)/s.exec(rest) ?? [] : []
  const tails = [afterName, noPort, isUrl && !isHarmless(query) ? query : '']
  const tail = tails.reduce((a, b) => a.length > b.length ? a : b)
  // A query with an @ cannot be told from a password with a ? or #, so all of the address is masked.
  return /[?#]/.test(login) || tail.length > rest.length - login.length ? { login: '', tail: rest } : { login, tail }
}
