/** A file of revocation lists may hold those of other CAs, which a command must keep as they are. */
import type { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { attempt, blocksIn, pemOf } from '../../net/tls/key-files.ts'
import { RevocationList } from '../../net/tls/revocation-list.ts'
import { CliError } from '../failure.ts'

const label = 'X509 CRL'

/** Returns the lists that one of `authorities` has signed as DER, and the others as PEM. A missing file has none. */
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
