/** Reads and checks the files in `security.dir`. An error names the file and the remedy, and never quotes a secret. */
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { decodeText } from '../../base/text/text-encoding.ts'
import type { KeyFile } from '../../net/tls/key-files.ts'
import { scramMechanisms } from '../../security/sasl/mechanisms.ts'
import { parseVerifier } from '../../security/sasl/scram-keys.ts'
import { hasFileModes } from '../../storage/disk/systems.ts'

const fileBytesMax = 16 * 1024 * 1024
const secretBytes = 32
const secretsMax = 2
const secretNames = ['key.pem', 'keystore.p12', 'key.password', 'cluster.secret', 'admin.scram']

/** The content of the files that exist, by name. */
export type Files = ReadonlyMap<string, Buffer>

export async function readFiles (dir: string, names: readonly string[]): Promise<Files> {
  const contents = await Promise.all(names.map(async name => await readBytes(dir, name)))
  return new Map(contents.flatMap((bytes, index) => bytes === undefined ? [] : [[names[index]!, bytes]]))
}

/** @throws Error  the file is missing */
export function fileIn (files: Files, name: string): KeyFile {
  const bytes = files.get(name)
  if (bytes !== undefined) return { name, bytes }
  throw new Error(
    `${name} is missing; copy it from the folder DIR/broker that "ringmq security init" wrote, or from your own CA`
  )
}

/** Returns the sorted file names in a folder, or none if the broker lacks the permission to list it. */
export async function namesIn (dir: string): Promise<string[]> {
  return await readdir(dir).then(names => names.sort(), ({ code }: NodeJS.ErrnoException) => {
    if (code === 'EACCES') return []
    throw new Error(`the folder cannot be listed (${code})`)
  })
}

/** @throws Error  the file is not text */
export function textIn ({ name, bytes }: KeyFile): string {
  try {
    return decodeText(bytes)
  } catch (error) {
    throw new Error(`${name} is ${(error as Error).message}`)
  }
}

async function readBytes (dir: string, name: string): Promise<Buffer | undefined> {
  const path = join(dir, name)
  try {
    const status = await stat(path)
    if (!status.isFile() || status.size > fileBytesMax) throw new Error('it is not a file of at most 16 MiB')
    return await readFile(path)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return undefined
    throw new Error(`${name} cannot be read (${code ?? message}); make it readable for the broker's user`)
  }
}

/** @throws Error  `dir` is not a broker's security folder at all */
export async function checkFolder (dir: string): Promise<void> {
  const remedy = 'security.dir must be the folder DIR/broker of "ringmq security init DIR HOST"'
  const isAbsent = async (name: string): Promise<boolean> =>
    await stat(join(dir, name)).then(() => false, ({ code }: NodeJS.ErrnoException) => code === 'ENOENT')
  if (await isAbsent('.')) throw new Error(`the folder does not exist; ${remedy}`)
  const absences = await Promise.all(['cert.pem', ...secretNames].map(isAbsent))
  if (absences.every(Boolean)) throw new Error(`the folder has none of a broker's files; ${remedy}`)
}

/** Returns the secret files among `names` that every user of the machine may read. Windows has no such mode. */
export async function exposedSecrets (dir: string, names: readonly string[]): Promise<string[]> {
  if (!hasFileModes) return []
  const secrets = names.filter(name => secretNames.some(ending => name.endsWith(ending)))
  const files = await Promise.all(secrets.map(async name => await stat(join(dir, name)).catch(() => undefined)))
  return secrets.filter((_, index) => ((files[index]?.mode ?? 0) & 0o004) !== 0)
}

/** Checks the text of `cluster.secret`. */
export function parseSecrets (files: Files): Uint8Array[] {
  const lines = linesOf(fileIn(files, 'cluster.secret'))
  // Copy each secret out of Node's Buffer pool, or sending it to another thread would send the whole pool.
  const secrets = lines.map(line => new Uint8Array(Buffer.from(line, 'base64')))
  const isValid = lines.length >= 1 && lines.length <= secretsMax &&
    lines.every((line, index) => /^[\w+/-]+=*$/.test(line) && secrets[index]!.length >= secretBytes)
  if (!isValid) {
    throw new Error(
      `cluster.secret must have one or two lines, each with ${secretBytes} random bytes in base64, ` +
        `as "openssl rand -base64 ${secretBytes}" prints them`
    )
  }
  return secrets
}

export function parseAdminVerifiers (files: Files): string[] {
  const lines = linesOf(fileIn(files, 'admin.scram'))
  const mechanisms = new Set(lines.map(line => parseVerifier(line)?.mechanism))
  if (lines.length === 0 || mechanisms.has(undefined) || mechanisms.size < lines.length) {
    throw new Error(
      `admin.scram must have one verifier (RFC 5803) for ${scramMechanisms.join(' or ')}, or one for each, ` +
        'as "ringmq security init" writes them'
    )
  }
  return lines
}

const linesOf = (file: KeyFile): string[] =>
  textIn(file).split('\n').map(line => line.trim()).filter(line => line !== '')
