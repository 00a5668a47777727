/** Splits a file of certificate revocation lists by CA, so that a command leaves other CAs' lists unchanged. */
import type { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { attempt, blocksIn, pemOf } from '../../net/tls/key-files.ts'
import { RevocationList } from '../../net/tls/revocation-list.ts'
import { CliError } from '../failure.ts'

const label = 'X509 CRL'

/** Returns a file's revocation lists, if it exists: those signed by `authorities` as DER, and the rest as PEM. */
export function listsIn (path: string, authorities: readonly X509Certificate[]): { signed: Buffer[], others: string } {
  try {
    const all = existsSync(path) ? blocksIn({ name: 'it', bytes: readFileSync(path) }, label) : []
    const signed = all.filter(der => {
      const list = attempt('it has a damaged revocation list', () => new RevocationList(der))
      return authorities.some(ca => list.isSignedBy(ca))
    })
    return { signed, others: all.filter(der => !signed.includes(der)).map(der => pemOf(label, der)).join('') }
  } catch (error) {
    throw new CliError(`cannot change ${path}: ${(error as Error).message}`)
  }
}
