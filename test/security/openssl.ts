/** Certificates, keys and revocation lists as a company makes them with the `openssl` command. */
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const keyFlags = { ec: 'ec -pkeyopt ec_paramgen_curve:P-256', rsa: 'rsa:2048', ed25519: 'ed25519' }
const identifiers = 'subjectKeyIdentifier=hash\nauthorityKeyIdentifier=keyid'
const config = `[req]
distinguished_name=name
[name]
[authority]
basicConstraints=critical,CA:true
keyUsage=critical,keyCertSign,cRLSign
${identifiers}
[issuing]
basicConstraints=critical,CA:true,pathlen:0
${identifiers}
[server]
extendedKeyUsage=serverAuth
subjectAltName=IP:127.0.0.1,DNS:localhost
${identifiers}
[elsewhere]
subjectAltName=DNS:other.test
${identifiers}
[client]
extendedKeyUsage=clientAuth
${identifiers}
[lists]
database=index.txt
default_md=default
crl_extensions=list
[list]
authorityKeyIdentifier=keyid
[delta]
authorityKeyIdentifier=keyid
2.5.29.27=critical,ASN1:INTEGER:1
`

interface Request {
  readonly kind?: 'authority' | 'issuing' | 'server' | 'elsewhere' | 'client'
  readonly key?: keyof typeof keyFlags
  readonly days?: number
  /** Without it, the certificate is a root. */
  readonly issuer?: Issued
}

export class Issued {
  /** Has `cert.pem`, `key.pem` and `chain.pem`. */
  readonly dir: string
  readonly cert: string
  readonly key: string
  /** The certificate and its intermediates; empty for a root. */
  readonly chain: string

  constructor (folder: string, name: string, { kind = 'authority', key = 'ec', days = 400, issuer }: Request = {}) {
    this.dir = mkdtempSync(join(folder, `${name}-`))
    writeFileSync(join(this.dir, 'openssl.cnf'), config)
    this.openssl(
      `req -x509 -config openssl.cnf -extensions ${kind} -newkey ${keyFlags[key]} -noenc -days ${days} ` +
        `-subj /CN=${name} -keyout key.pem -out cert.pem${issuer ? ' -CA ../cert.pem -CAkey ../key.pem' : ''}`
    )
    this.cert = readFileSync(join(this.dir, 'cert.pem'), 'utf8')
    this.key = readFileSync(join(this.dir, 'key.pem'), 'utf8')
    this.chain = issuer === undefined ? '' : this.cert + issuer.chain
    writeFileSync(join(this.dir, 'chain.pem'), this.chain)
  }

  /** The options with which Node shows this certificate. */
  get tls (): { cert: string, key: string } {
    return { cert: this.chain, key: this.key }
  }

  get serial (): string {
    return new X509Certificate(this.cert).serialNumber
  }

  issue (name: string, kind: Request['kind'], request: Request = {}): Issued {
    return new Issued(this.dir, name, { ...request, kind, issuer: this })
  }

  /** Returns a revocation list, which is also written to `crl.pem`. */
  list (revoked: ReadonlyArray<Pick<Issued, 'serial'>> = [], flags = '-crldays 100'): string {
    const rows = revoked.map(({ serial }) =>
      `R\t491231000000Z\t200101000000Z,superseded\t${serial}\tunknown\t/CN=${serial}\n`
    )
    writeFileSync(join(this.dir, 'index.txt'), rows.join(''))
    this.openssl(`ca -gencrl -config openssl.cnf -name lists -cert cert.pem -keyfile key.pem -out crl.pem ${flags}`)
    return readFileSync(join(this.dir, 'crl.pem'), 'utf8')
  }

  /** Returns the key and the chain as PKCS #12, which is also written to `store.p12`. */
  keystore (password: string, flags = ''): Buffer {
    this.openssl(`pkcs12 -export -in chain.pem -inkey key.pem -out store.p12 -passout pass:${password} ${flags}`)
    return readFileSync(join(this.dir, 'store.p12'))
  }

  /** Runs a command in this certificate's folder, and returns its output. */
  openssl (words: string): Buffer {
    return execFileSync('openssl', words.trim().split(' '), { cwd: this.dir, stdio: 'pipe', maxBuffer: 2 ** 26 })
  }
}
