/**
 * Connects a thread's audit log to `audit.log` in the log folder, or to stderr if there is no such folder. The file is
 * rotated like the broker's log, but is private. This module is loaded only if security is not off.
 */
import { join } from 'node:path'
import { endTornLine, prepareLogFile, setLogFileModes, watchLogFile } from '../../base/logging/log-file.ts'
import { LogWriter } from '../../base/logging/log-writer.ts'
import { ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { Audit } from '../../security/audit.ts'
import { AuditLog, mergeMs } from '../../security/audit-log.ts'
import { adminPrincipal } from '../../security/caller.ts'
import { secretFingerprint } from '../../security/secret-fingerprint.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReactorIo } from '../reactor/reactor-io.ts'

/** The buffer size for audit lines about changes. One request can delete all 50,000 ACLs, with a line for each. */
const changeCharsMax = 32 * 2 ** 20

/** The security files whose changes are audited, with the text to log. The admin password is audited separately. */
const auditedFiles = [
  ['tls', 'new certificates or revocation lists'],
  ['clusterSecrets', 'new cluster secrets']
] as const
const noClient = { principal: '', host: '', listener: '' }

export interface OpenedAudit {
  readonly audit: Audit
  /** Writes what is buffered, and closes the file. */
  close(): Promise<void>
}

/** @throws if the file cannot be created, which is a configuration error */
export function openAudit (
  { init, thread }: Pick<ThreadContext<ReactorInit>, 'init' | 'thread'>,
  { clock, every, securityFiles, log }: Pick<ReactorIo, 'clock' | 'every' | 'securityFiles' | 'log'>
): OpenedAudit {
  const { logDir, nodeId } = init.config
  const file = logDir === '' ? undefined : { ...init.logger.file!, path: join(logDir, 'audit.log') }
  const mode = file && prepareLogFile(file, true)
  if (file !== undefined && thread === 0) {
    endTornLine(file.path)
    setLogFileModes(file.path, mode!).catch(({ message: reason }: Error) =>
      log.logger.warn(
        { reason },
        "other users of this machine may read the audit log; make the broker's user its owner"
      )
    )
  }
  const onDropped = (count: number): void => audit.lose(count)
  const changes = new LogWriter(file?.path, { charsMax: changeCharsMax, onDropped, mode })
  const others = new LogWriter(file?.path, { onDropped, mode })
  const counters = new ThreadCounters(init.metrics, 1 + thread)
  const audit: AuditLog = new AuditLog({
    source: { node: nodeId, thread },
    wallMs: () => clock.wallMs(),
    writeChange: line => changes.write(line),
    writeOther: line => others.write(line),
    countLost: count => counters.add(metrics.auditLost, count)
  })
  const reportPassword = (api: string, verifiers: readonly string[] | undefined): void => {
    if (verifiers === undefined) return
    const detail = `the password with the fingerprint ${secretFingerprint(Buffer.from(verifiers.join()))}`
    audit.change(noClient, { api, resource: adminPrincipal, detail })
  }
  // Audit the admin password's fingerprint at every start, because it may have been reset while the broker was down.
  if (thread === 0) reportPassword('loadSecurityFiles', securityFiles.current.adminVerifiers)
  // Every thread has a copy of the files, so only the first one reports their changes.
  const stopFiles = thread !== 0 ? undefined : securityFiles.onChange((current, previous) => {
    const api = 'reloadSecurityFiles'
    if (current.adminVerifiers !== previous.adminVerifiers) reportPassword(api, current.adminVerifiers)
    for (const [part, detail] of auditedFiles) {
      if (current[part] !== previous[part]) audit.change(noClient, { api, resource: 'Broker', detail })
    }
  })
  const stopPeriods = every(mergeMs, () => audit.endPeriod())
  const stopWatching = file && watchLogFile(file, thread === 0, async () => {
    await Promise.all([changes.reopen(), others.reopen()])
  })
  return {
    audit,
    close: async () => {
      stopFiles?.()
      stopPeriods()
      audit.endPeriod()
      await stopWatching?.()
      await Promise.all([changes.close(), others.close()])
    }
  }
}
