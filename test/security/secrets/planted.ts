/** Made-up passwords, the forms in which users write them, and a search for them in all that was shown. */
import { inspect } from 'node:util'
import type { Test } from 'tap'

/** Each half is sought by itself, because a parser may cut the password at the sign between them. */
const halves = /xq7|zk9/i
export const passwords = ['', '@', '/', '//', '#', ':', ' ', '"', "'", '?', ',', '%', '\\', '=', '&'].map(sign =>
  `Xq7${sign}Zk9`
)

/** @param host  the `HOST:PORT` of a port that the test owns, in case a value is accepted and used */
export function addressesWith (password: string, host: string, schemes = ['', 'https://', 's3://', 'SASL_SSL://']) {
  return schemes.flatMap(scheme => [
    `${scheme}user:${password}@${host}`,
    `${scheme}${host}/path?sig=${password}`,
    `${scheme}${host}/#${password}`
  ])
}

export const jaasWith = (password: string): string =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="user" password="${password}";`

/** All forms with the plain password, and one form with each of the others. */
export const valuesAt = (host: string): string[] => [
  ...addressesWith(passwords[0]!, host),
  ...passwords.slice(1).flatMap((password, index) => addressesWith(password, host)[index % 4 * 3]!),
  `https://${host}/?sig=Xq7@Zk9`,
  `${host},https://:Xq7Zk9@${host}`,
  jaasWith('Xq7 Zk9'),
  '-----BEGIN PRIVATE KEY-----\nXq7Zk9\n-----END PRIVATE KEY-----'
]

export class Search {
  readonly #leaks: string[] = []
  #count = 0

  /** Searches a text, or an object with its hidden properties and its causes. */
  add (place: string, shown: unknown): void {
    const whole = { depth: 8, showHidden: true, maxArrayLength: null, maxStringLength: null }
    const text = typeof shown === 'string' ? shown : inspect(shown, whole)
    this.#count++
    const at = text.search(halves)
    if (at >= 0) this.#leaks.push(`${place}: ${text.slice(Math.max(0, at - 100), at + 40)}`.replaceAll('\n', ' '))
  }

  /** Searches what the work returns or throws. */
  async after (place: string, work: () => unknown): Promise<void> {
    this.add(place, await Promise.resolve().then(work).catch((error: unknown) => error))
  }

  end (t: Test, countMin: number): void {
    t.same(this.#leaks.slice(0, 30), [], `no password in ${this.#count} outputs`)
    t.ok(this.#count >= countMin, `at least ${countMin} outputs were searched`)
  }
}
