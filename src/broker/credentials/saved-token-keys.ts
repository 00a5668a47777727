/**
 * Saves the OAuth issuer's keys in `meta/token-keys`, for a start while the issuer is down. The risks are covered:
 *
 * - The operator changes the issuer or its address: the file names both, and is ignored if either differs.
 * - A key is withdrawn while the broker is down: the issuer gets a moment to answer first, and its answer always wins.
 * - A write fails or is cut off: the previous file stays whole, and the next load tries again.
 */
import { join } from 'node:path'
import { realDelay } from '../../base/host/real-timers.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { readChecked, writeChecked } from '../../storage/disk/checked-file.ts'
import { RealDisk } from '../../storage/disk/real-disk.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import type { ReloadDependencies } from './security-files-reloader.ts'

const formatVersion = 1
const answerMsMax = 2000

/** @param firstLoad  settles when the first request to the issuer has succeeded or failed */
export async function keepTokenKeys (
  { dataDir, oauthIssuer, oauthJwksUrl }: BrokerConfig,
  files: SecurityFiles,
  firstLoad: Promise<void>,
  { logger, signal }: ReloadDependencies
): Promise<void> {
  const disk = new RealDisk()
  const path = join(dataDir, 'meta', 'token-keys')
  const warn = ({ message }: Error): undefined => {
    logger.warn({ path, reason: message }, "the copy of the token issuer's keys cannot be read or written")
  }
  const heading = `${JSON.stringify([oauthIssuer, oauthJwksUrl])}\n`
  const text = new TextDecoder().decode(await readChecked(disk, path, formatVersion).catch(warn))
  let saved = text.startsWith(heading) ? text.slice(heading.length) : undefined
  await Promise.race([firstLoad, realDelay(answerMsMax, { ref: false })])
  if (files.current.jwks === undefined && saved !== undefined && !signal.aborted) {
    logger.warn({ path }, 'the token issuer has sent no keys, so those from before the start are used')
    files.update({ jwks: saved })
  }
  const save = async (): Promise<void> => {
    const { jwks } = files.current
    if (jwks === undefined || jwks === saved || signal.aborted) return
    await writeChecked(disk, path, formatVersion, Buffer.from(heading + jwks))
    saved = jwks
  }
  let saving = save().catch(warn)
  files.onChange(() => {
    saving = saving.then(save).catch(warn)
  })
}
