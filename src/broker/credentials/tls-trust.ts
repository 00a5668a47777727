/** Validates the CAs of client certificates and their revocation lists, and reports problems for the operator. */
import type { X509Certificate } from 'node:crypto'
import { ClientTrust } from '../../net/tls/client-trust.ts'
import { attempt, blocksIn, certificatesIn } from '../../net/tls/key-files.ts'
import { RevocationList } from '../../net/tls/revocation-list.ts'
import { subjectOf } from '../../net/tls/subject.ts'
import { hasSigned, idsOf, isSameIssuer, isSameName } from '../../net/tls/x509-fields.ts'
import type { Revocations, RevocationSummary } from '../../security/security-files.ts'
import { fileIn, type Files } from './read-security-files.ts'

const shortLifeMs = 120 * 86_400_000

interface List extends Revocations, Omit<RevocationList, keyof Revocations | 'isSignedBy'> {
  readonly file: string
  readonly der: Buffer
  /** The CA in `ca.pem` that signed this list, if any. Unverified lists apply too: they can only deny access. */
  readonly signer: X509Certificate | undefined
  /** Whether the revocation list's file is gone. The list still applies, so that revoked clients stay locked out. */
  readonly isMissing?: boolean
}

export interface Trust {
  readonly authorities: readonly X509Certificate[]
  readonly lists: readonly List[]
  readonly clients: ClientTrust
}

export const isListName = (name: string): boolean => name === 'crl.pem' || /^[^.].*\.crl(\.pem)?$/.test(name)

/** @throws Error  names the file and the remedy */
export async function parseTrust (files: Files, isNeeded: boolean, previous?: Trust): Promise<Trust> {
  const authorities = files.has('ca.pem') || isNeeded ? certificatesIn(fileIn(files, 'ca.pem')) : []
  const lists = await listsIn(files, authorities)
  for (const list of lists) checkSigner(list, lists, authorities)
  if (previous !== undefined) lists.push(...missingLists(previous, authorities, lists))
  return trustOf(authorities, lists)
}

const trustOf = (authorities: Trust['authorities'], lists: readonly List[]): Trust => ({
  authorities,
  lists,
  clients: new ClientTrust({ ca: authorities.map(String), crl: lists })
})

/** Returns the revocation lists that apply, as files in DER. */
export const listFilesOf = ({ lists }: Trust): Files =>
  new Map(
    Array.from(Map.groupBy(lists, ({ file }) => file), ([file, own]) => [file, Buffer.concat(own.map(l => l.der))])
  )

/**
 * Adds the lists that applied before the start, for each CA whose list in the folder is older. The other saved lists
 * end, because a restart is how an operator confirms that a list was removed on purpose.
 */
export async function resumeTrust (trust: Trust, saved: Files, warn: (text: string) => void): Promise<Trust> {
  const { authorities, lists } = trust
  const current = listFilesOf(trust)
  const changed = new Map(saved.entries().filter(([file, bytes]) => current.get(file)?.equals(bytes) !== true))
  const missing = missingLists({ ...trust, lists: await listsIn(changed, authorities) }, authorities, lists)
  const setBack = missing.filter(old => lists.some(list => coverTheSame(list, old)))
  const kept = missing.filter(({ issuer }) => setBack.some(old => isSameIssuer(old.issuer, issuer)))
  for (const { file, issuer } of missing.filter(old => !kept.includes(old))) {
    warn(`${file}: the revocation list of "${issuer.name}" was removed, so its revocations no longer apply`)
  }
  return kept.length === 0 ? trust : trustOf(authorities, [...lists, ...kept])
}

async function listsIn (files: Files, authorities: Trust['authorities']): Promise<List[]> {
  const lists: List[] = []
  for (const file of files.keys().filter(isListName)) {
    const damaged = `${file} has a damaged revocation list`
    for (const der of blocksIn(fileIn(files, file), 'X509 CRL')) {
      const list = attempt(damaged, () => new RevocationList(der))
      const signer = authorities.find(ca => isSameName(idsOf(ca).subject, list.issuer) && list.isSignedBy(ca))
      const issuer = signer === undefined ? list.issuer : idsOf(signer).subject
      const serials = await list.serials().catch(() => Promise.reject(new Error(damaged)))
      lists.push({ ...list, file, der, issuer, signer, serials })
    }
  }
  return lists
}

/**
 * Rejects a revocation list that names a trusted CA but lacks its signature, unless the list clearly comes from an
 * earlier CA with the same name.
 */
function checkSigner (list: List, lists: readonly List[], authorities: readonly X509Certificate[]): void {
  const isFalse = list.signer === undefined && authorities.some(ca => {
    const { subject } = idsOf(ca)
    return isSameIssuer(subject, list.issuer) || (isSameName(subject, list.issuer) && !hasList(ca, lists))
  })
  if (!isFalse) return
  throw new Error(
    `${list.file} has a list of "${list.issuer.name}" whose signature is not from that CA in ca.pem; ` +
      'get the current list from the CA'
  )
}

const hasList = (ca: X509Certificate, lists: readonly List[]): boolean =>
  lists.some(({ signer }) => signer?.subject === ca.subject && signer.publicKey.equals(ca.publicKey))

const coverTheSame = (a: List, b: List): boolean =>
  isSameIssuer(a.issuer, b.issuer) && a.isDelta === b.isDelta && a.part === b.part

const isOlder = (a: List, b: List): boolean =>
  a.number === undefined || b.number === undefined || a.number === b.number
    ? a.issuedAtMs < b.issuedAtMs
    : a.number < b.number

/** Whether revocation list `next` supersedes `list`. A full list also supersedes the delta lists issued before it. */
const replaces = (next: List, list: List): boolean =>
  coverTheSame(next, list)
    ? !isOlder(next, list)
    : next.issuedAtMs > list.issuedAtMs && coverTheSame(next, { ...list, isDelta: false })

const isOutdated = (list: List, lists: readonly List[]): boolean =>
  lists.some(other => replaces(other, list) && other.expiresAtMs > list.expiresAtMs)

/**
 * Returns the revocation lists for which to warn of expiry. A short-lived list is close to expiry much of the time, so
 * it counts only in the last twentieth of its life, when its successor is overdue.
 */
export const expiringLists = ({ lists }: Trust, nowMs: number): List[] =>
  lists.filter(list => {
    const lifeMs = list.expiresAtMs - list.issuedAtMs
    return lifeMs !== Infinity && list.isMissing !== true && !isOutdated(list, lists) &&
      (lifeMs > shortLifeMs || list.expiresAtMs - nowMs < lifeMs / 20)
  })

/** Summarizes each CA's newest revocation lists, so that differences between brokers can be detected. */
export function summarizeLists ({ lists }: Trust): RevocationSummary[] {
  const newest = lists.filter(list => !lists.some(other => replaces(other, list) && !replaces(list, other)))
  return Array.from(Map.groupBy(newest, ({ issuer }) => `${issuer.keyId} ${issuer.name}`).values(), own => {
    const sizes = new Map(own.filter(list => list.entryBytes > 0).map(list => [list.digest, list.entryBytes]))
    return {
      issuer: own[0]!.issuer.name,
      keyId: own[0]!.issuer.keyId ?? '',
      issuedMs: Math.max(...own.map(({ issuedAtMs }) => issuedAtMs)),
      entryBytes: sizes.values().reduce((sum, bytes) => sum + bytes, 0),
      digests: [...sizes.keys()]
    }
  })
}

/** Returns the revocation lists that were removed from the folder but must still apply, to keep revoked clients out. */
function missingLists (previous: Trust, authorities: readonly X509Certificate[], lists: readonly List[]): List[] {
  const isTrusted = (old: X509Certificate): boolean =>
    authorities.some(ca => ca.publicKey.equals(old.publicKey) || hasSigned(ca, old))
  return previous.lists.filter(old =>
    Object.keys(old.serials).length > 0 && !lists.some(list => replaces(list, old)) &&
    (old.signer === undefined ? previous.authorities.every(isTrusted) : isTrusted(old.signer))
  ).map(list => ({ ...list, isMissing: true }))
}

export const noCurrentAuthority =
  'every CA in ca.pem has expired, is revoked or is not valid yet, so no certificate can log in'

/** Returns the faults and warnings about CAs and revocation lists, on a broker that accepts client certificates. */
export function reviewTrust ({ lists, clients }: Trust, nowMs: number): { faults: string[], warnings: string[] } {
  const faults: string[] = []
  const warnings = [...clients.revoked].map(ca => `ca.pem: ${subjectOf(ca)} is revoked, so its clients are refused`)
  const current = clients.anchors.filter(ca => ca.validFromDate.getTime() <= nowMs && nowMs < ca.validToDate.getTime())
  if (current.length === 0) {
    faults.push(noCurrentAuthority)
  }
  const fullLists = lists.filter(({ isDelta }) => !isDelta)
  for (const ca of current.filter(ca => ca.ca && !hasList(ca, fullLists))) {
    warnings.push(`ca.pem: ${subjectOf(ca)} has no revocation list in crl.pem, so all its certificates are accepted`)
  }
  for (const one of lists) {
    const { file, issuer, signer, expiresAtMs, isMissing = false } = one
    const list = `${file}: the revocation list of "${issuer.name}"`
    if (isMissing && lists.some(other => other.isMissing !== true && coverTheSame(other, one))) {
      faults.push(`${list} was replaced by an older one, but still applies; put the newest list back`)
    } else if (isMissing) {
      // If no trusted CA signed the missing list, only warn, because the list's CA may have been retired.
      const findings = signer === undefined ? warnings : faults
      findings.push(`${list} has vanished, and applies only until a restart; put it back if its CA is still in use`)
    } else if (expiresAtMs < nowMs && !isOutdated(one, lists)) {
      faults.push(`${list} has expired, so later revocations are unknown; get the current list from the CA`)
    } else if (signer === undefined) {
      warnings.push(`${list} applies, but its signature cannot be verified, because ca.pem lacks that CA`)
    }
  }
  return { faults, warnings }
}
