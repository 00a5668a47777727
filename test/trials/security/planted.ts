/** Secrets that a trial has planted, and the search for them, or for pieces of them, in any usual encoding. */
import { createPrivateKey, randomBytes } from 'node:crypto'

/** A message may quote only a part of a secret. Any 17 bytes in a row contain a whole piece. */
const pieceBytes = 12
const pieceStep = 6

export class Planted {
  readonly #patterns = new Map<string, string[]>()

  get names (): string[] {
    return [...this.#patterns.keys()]
  }

  /** Plants a new random password. */
  password (name: string): string {
    const password = randomBytes(18).toString('base64url').replaceAll(/[-_]/g, 'x')
    this.add(name, password)
    return password
  }

  /** Plants the signature, since the other parts of a token are no secret. */
  token (name: string, token: string): string {
    this.binary(name, Buffer.from(token.split('.')[2]!, 'base64url'), 'base64url')
    return token
  }

  /** Plants the private part of an elliptic-curve key, since a certificate has the rest. */
  key (name: string, pem: string): void {
    this.add(name, Buffer.from(createPrivateKey(pem).export({ format: 'jwk' }).d!, 'base64url'))
    // The second line of the text, which has a part of the private key, might be encoded once more.
    this.add(name, pem.split('\n')[2]!.slice(0, 24))
  }

  /** Plants bytes, and the text in which they are kept. */
  binary (name: string, bytes: Buffer, encoding: BufferEncoding = 'base64'): void {
    this.add(name, bytes)
    this.add(name, bytes.toString(encoding))
  }

  add (name: string, secret: Buffer | string): void {
    const bytes = Buffer.from(secret as Buffer)
    const patterns = this.#patterns.get(name) ?? []
    for (let at = 0; at + pieceBytes <= bytes.length; at += pieceStep) {
      patterns.push(...encodingsOf(bytes.subarray(at, at + pieceBytes)))
    }
    this.#patterns.set(name, patterns)
  }

  /** Returns the names of the secrets that occur. */
  foundIn (content: Buffer | string): string[] {
    // Preallocated files are mostly zeros, which need not be searched for each pattern.
    const text = Buffer.from(content as Buffer).toString('latin1').replaceAll(/\0{64,4096}/g, '\0'.repeat(pieceBytes))
    return this.names.filter(name => this.#patterns.get(name)!.some(pattern => text.includes(pattern)))
  }
}

function encodingsOf (piece: Buffer): string[] {
  const hex = piece.toString('hex')
  // Base64 depends on where the piece begins within a group of three bytes.
  const aligned = [0, 1, 2].map(skipped => piece.subarray(skipped, skipped + pieceBytes - 3))
  return [
    piece.toString('latin1'),
    hex,
    hex.toUpperCase(),
    ...aligned.flatMap(bytes => [bytes.toString('base64'), bytes.toString('base64url')]),
    // JSON and `util.inspect` print a Buffer in these forms.
    piece.join(','),
    hex.match(/../g)!.join(' ')
  ]
}
