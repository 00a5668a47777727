/** Holds a broker's valid TLS files. It validates changes, gives the content to the threads, and reports problems. */
import { createPrivateKey, type X509Certificate } from 'node:crypto'
import { checkServerIdentity } from 'node:tls'
import type { Clock } from '../../base/clock.ts'
import { advertisedHost, type ListenerConfig } from '../../config/listeners.ts'
import { chainOf } from '../../net/tls/key-files.ts'
import { subjectOf } from '../../net/tls/subject.ts'
import { idsOf, isSameIssuer } from '../../net/tls/x509-fields.ts'
import type { CertificateSummary, TlsFiles, TlsLockouts } from '../../security/security-files.ts'
import type { Files } from './read-security-files.ts'
import { flawOf, type Identity, identityNames, lacksIntermediate, parseIdentity } from './tls-identity.ts'
import {
  expiringLists,
  listFilesOf,
  noCurrentAuthority,
  parseTrust,
  resumeTrust,
  reviewTrust,
  summarizeLists,
  type Trust
} from './tls-trust.ts'

interface Served extends Identity {
  /** The unexpired CA certificates of the chain that the broker served before this one. */
  readonly earlier: readonly X509Certificate[]
  /** CA certificates that the old chain had but the new file lacks. They are still sent, so clients can connect. */
  readonly borrowed: readonly X509Certificate[]
  /** The name of a key store file that is ignored because `cert.pem` exists too. */
  readonly unusedFile: string | undefined
  isIncomplete?: boolean
}

export class TlsState {
  readonly #listeners: readonly ListenerConfig[]
  readonly #clock: Clock
  readonly #warn: (text: string) => void
  readonly #acceptsCertificates: boolean
  /** The certificates by file name prefix. The default one comes first, under ''. A listener's own is under `NAME.`. */
  readonly #identities = new Map<string, Served>()
  /** The trusted CAs and revocation lists. Still undefined while the served certificates are loaded at startup. */
  #trust: Trust | undefined

  /** @param listeners  those that serve TLS */
  constructor (listeners: readonly ListenerConfig[], clock: Clock, warn: (text: string) => void) {
    this.#listeners = listeners
    this.#clock = clock
    this.#warn = warn
    this.#acceptsCertificates = listeners.some(({ certificate }) => certificate)
  }

  /** @throws Error  the files are invalid; nothing was changed */
  setIdentity (prefix: string, files: Files): void {
    if (prefix !== '' && files.size === 0) {
      this.#identities.delete(prefix)
      return
    }
    const identity = parseIdentity(files, prefix)
    const previous = this.#identities.get(prefix)?.chain
    // An unusable certificate is rejected only on a reload, which is when `#trust` is already set. At startup it is
    // tolerated, because the broker can still replicate without it.
    const flaw = this.#trust && flawOf(identity, this.#clock.wallMs())
    if (flaw !== undefined) throw new Error(flaw)
    const served = this.#succeed(prefix, identity)
    if (previous !== undefined && !isSameIssuer(idsOf(previous[0]!).issuer, idsOf(identity.chain[0]!).issuer)) {
      this.#warn(`the new ${identity.file} has another issuer; clients that trust only the previous one will reject it`)
    }
    const [, , store] = identityNames(prefix)
    const unusedFile = files.has(store) && identity.file !== store ? store : undefined
    this.#identities.set(prefix, { ...served, unusedFile })
  }

  /**
   * Adds the intermediate certificates that a new chain lacks, taking them from the chain that it replaces.
   * @throws Error  clients that accept the previous certificate would reject this one
   */
  #succeed (prefix: string, identity: Identity): Omit<Served, 'unusedFile'> {
    if (this.#trust === undefined) return { ...identity, earlier: [], borrowed: [] }
    const { file, chain, pair: { key } } = identity
    const nowMs = this.#clock.wallMs()
    const previous = this.#identities.get(prefix) ?? this.#identities.get('')!
    const earlier = [...previous.chain.slice(1), ...previous.borrowed].filter(ca => ca.validToDate.getTime() > nowMs)
    const isIncomplete = lacksIntermediate(identity, this.#trust.authorities, earlier)
    const whole = isIncomplete ? chainOf(createPrivateKey(key), [...chain, ...earlier]) : chain
    if (flawOf(previous, nowMs) === undefined) {
      const listeners = this.#listeners
        .filter(({ name }) => prefix === '' ? !this.#identities.has(`${name}.`) : prefix === `${name}.`)
      const lost = advertisedHosts(listeners).find(host => covers(previous, host) && !covers(identity, host))
      if (lost !== undefined) throw new Error(uncoveredText(file, lost))
      if (isIncomplete && whole.length === 1 && earlier.length > 0) throw new Error(incompleteText(identity))
    }
    return {
      file,
      chain,
      pair: { cert: whole.join(''), key },
      earlier,
      borrowed: whole.filter(ca => !chain.includes(ca))
    }
  }

  /**
   * @param saved  the revocation lists that applied before the start
   * @returns those that apply now
   * @throws Error  the files are invalid; nothing was changed
   */
  async setTrust (files: Files, saved: Files): Promise<Files> {
    const parsed = await parseTrust(files, this.#acceptsCertificates, this.#trust)
    const trust = this.#trust === undefined ? await resumeTrust(parsed, saved, this.#warn) : parsed
    const nowMs = this.#clock.wallMs()
    const hasCurrent = ({ authorities }: Trust): boolean => authorities.some(ca => ca.validToDate.getTime() > nowMs)
    if (this.#acceptsCertificates && this.#trust !== undefined && hasCurrent(this.#trust) && !hasCurrent(trust)) {
      throw new Error('every CA in ca.pem has expired; check their dates and the clock')
    }
    this.#trust = trust
    for (const identity of this.#identities.values()) delete identity.isIncomplete
    return listFilesOf(trust)
  }

  get contents (): TlsFiles | undefined {
    if (this.#trust === undefined) return undefined
    const { authorities, lists } = this.#trust
    const own = [...this.#identities].slice(1)
    return {
      ...this.#identities.get('')!.pair,
      listeners: own.map(([prefix, { pair }]) => ({ name: prefix.slice(0, -1), ...pair })),
      ca: authorities.map(String),
      crl: lists.map(({ issuer, serials }) => ({ issuer, serials })),
      revocations: summarizeLists(this.#trust),
      certificates: [
        ...this.#identities.values().flatMap(({ file, chain, borrowed }) => summarize(file, [...chain, ...borrowed])),
        ...summarize('ca.pem', authorities),
        ...expiringLists(this.#trust, this.#clock.wallMs())
          .map(({ file, issuer, expiresAtMs }) => ({
            file,
            subject: `list of ${issuer.name}`,
            serial: '',
            expiresAtMs
          }))
      ]
    }
  }

  /** Returns the faults and warnings about the current TLS files. Each text gives a cause and a remedy. */
  review (): { faults: string[], warnings: string[], incompleteChains: number, lockouts: TlsLockouts } {
    const nowMs = this.#clock.wallMs()
    const { faults = [], warnings = [] } = this.#acceptsCertificates ? reviewTrust(this.#trust!, nowMs) : {}
    const served = Map.groupBy(
      this.#listeners,
      ({ name }) => this.#identities.get(`${name}.`) ?? this.#identities.get('')!
    )
    const closed: Array<TlsLockouts['listeners'][number]> = []
    for (const [identity, listeners] of served) {
      const flaw = flawOf(identity, nowMs)
      if (flaw !== undefined) {
        faults.push(flaw)
        closed.push(...listeners.map(({ name }) => ({ listener: name, fault: flaw })))
      }
      identity.isIncomplete ??= lacksIntermediate(identity, this.#trust!.authorities, identity.earlier)
      warnings.push(...doubtsAbout(identity, listeners))
    }
    const lockouts = { listeners: closed, certificates: faults.find(fault => fault === noCurrentAuthority) }
    return {
      faults,
      warnings,
      lockouts,
      incompleteChains: [...served.keys()].filter(({ isIncomplete }) => isIncomplete).length
    }
  }
}

/** Yields a certificate's possible problems. They are only warnings, because clients may accept it anyway. */
function* doubtsAbout (identity: Served, listeners: readonly ListenerConfig[]): Generator<string> {
  const { file, borrowed, isIncomplete, unusedFile } = identity
  for (const host of advertisedHosts(listeners)) if (!covers(identity, host)) yield uncoveredText(file, host)
  if (isIncomplete === true) {
    yield incompleteText(identity) +
      (borrowed.length === 0 ? '' : '. Until it restarts, the broker sends the one from its previous chain')
  }
  if (unusedFile !== undefined) yield `${unusedFile} is not used, because ${file} exists; remove one of them`
}

function advertisedHosts (listeners: readonly ListenerConfig[]): string[] {
  const hosts = listeners.filter(({ protocol }) => protocol === 'kafka').map(advertisedHost)
  return [...new Set(hosts)]
}

const covers = ({ chain }: Identity, host: string): boolean =>
  checkServerIdentity(host, chain[0]!.toLegacyObject()) === undefined

function uncoveredText (file: string, host: string): string {
  const renewal = file === 'cert.pem' ? ` from your CA or with "ringmq security renew DIR ${host}"` : ''
  return `${file} does not cover the advertised address ${host}, so clients will reject it; ` +
    `get a certificate for it${renewal}, or advertise a host that it covers`
}

const incompleteText = ({ file, chain }: Identity): string =>
  `the chain in ${file} lacks its issuer "${idsOf(chain.at(-1)!).issuer.name}"; if that is an intermediate, ` +
  `clients that trust only the root need it. Add the issuer's certificate to ${file}`

const summarize = (file: string, certificates: readonly X509Certificate[]): CertificateSummary[] =>
  certificates.map(certificate => ({
    file,
    subject: subjectOf(certificate),
    serial: certificate.serialNumber,
    expiresAtMs: certificate.validToDate.getTime()
  }))
