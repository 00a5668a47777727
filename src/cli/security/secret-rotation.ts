/**
 * Rotates the secret with which brokers authenticate each other. A broker accepts both secrets in its file and uses the
 * first, so connections keep working if every broker has the result of one step before any gets the next:
 *
 * ```
 *  old   --add-->   old, new   --swap-->   new, old   --remove-->   new
 * ```
 * The brokers' file does not say which secret is the new one. A second file keeps it during a rotation, so that a
 * repeated step changes nothing and a skipped step is rejected.
 */
import { randomBytes } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { CliError, exitCode } from '../failure.ts'
import { readText, replaceFiles } from '../secret-files.ts'

export type RotationStep = 'add' | 'swap' | 'remove'

interface SecretPaths {
  readonly clusterSecret: string
  readonly nextSecret: string
}

export const newClusterSecret = (): string => randomBytes(32).toString('base64')

/**
 * Carries out one step, and returns the secrets that the brokers' file has afterwards.
 * @throws CliError  the step is out of order; nothing was changed
 */
export function rotateSecret ({ clusterSecret, nextSecret }: SecretPaths, step: RotationStep): readonly string[] {
  const secrets = readText(clusterSecret, 'the cluster secret').split(/\s+/).filter(line => line !== '')
  if (secrets.length === 0 || secrets.length > 2 || !secrets.every(line => /^[\w+/-]{43,}=*$/.test(line))) {
    throw new CliError(`${clusterSecret} must have one or two secrets of 32 bytes in base64, one on each line`)
  }
  const write = (...lines: readonly string[]): readonly string[] => {
    replaceFiles([{ path: clusterSecret, text: lines.map(line => `${line}\n`).join('') }])
    return lines
  }
  if (secrets.length === 1) {
    if (step !== 'add') throw outOfOrder('no rotation has begun', 'add')
    // A crash between the next two writes is harmless: no broker has the new secret yet, and a retry replaces it.
    const next = newClusterSecret()
    replaceFiles([{ path: nextSecret, text: `${next}\n` }])
    return write(secrets[0]!, next)
  }
  const next = existsSync(nextSecret) ? readText(nextSecret, 'the new secret').trim() : ''
  const old = secrets.find(secret => secret !== next)
  if (old === undefined || !secrets.includes(next)) {
    throw new CliError(`${clusterSecret} has two secrets; to continue, put the new one into ${nextSecret}`)
  }
  const isSwapped = secrets[0] === next
  switch (step) {
    case 'add':
      if (isSwapped) throw outOfOrder('the brokers use the new secret already', 'remove')
      return secrets
    case 'swap':
      return write(next, old)
    case 'remove': {
      if (!isSwapped) throw outOfOrder('the brokers still use the old secret', 'swap')
      const left = write(next)
      rmSync(nextSecret)
      return left
    }
  }
}

export const outOfOrder = (reason: string, due: RotationStep): CliError =>
  new CliError(`${reason}; the next step is ${due}`, exitCode.rejected)
