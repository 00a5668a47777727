/** Implements `cluster log-level`. It needs no controller, because debug lines matter most when there is none. */
import { ClusterAdmin } from '../../client/admin/cluster-admin.ts'
import { logLevel, setLogLevel } from '../../client/admin/log-level.ts'
import { isRetriable } from '../../client/deadlines.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { CliError, exitCode, notFoundError } from '../failure.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { reject } from '../terminal/times.ts'

export interface LogLevelFlags extends ClientFlags {
  readonly only?: string
}

const levels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal']

export async function showOrSetLogLevel ({ cluster }: Session, flags: LogLevelFlags, level?: string): Promise<void> {
  if (level !== undefined && !levels.includes(level.toLowerCase())) reject('level', level, levels.join(', '))
  const ids = await chosenBrokers(cluster, flags.only)
  const results = await Promise.allSettled(ids.map(async broker => {
    if (level !== undefined) await setLogLevel(cluster, broker, level)
    return { broker, level: level?.toLowerCase() ?? await logLevel(cluster, broker) }
  }))
  const done = results.flatMap(result => result.status === 'fulfilled' ? [result.value] : [])
  const until = level === undefined ? '' : ' until it restarts'
  if (flags.json === true) printJson(done)
  else for (const { broker, level } of done) printLine(`broker ${broker} logs at the level ${level}${until}`)
  if (flags.only === undefined) await noteSkipped(cluster, ids)
  const error = results.find(result => result.status === 'rejected')?.reason
  if (error === undefined) return
  if (!isRetriable(error)) throw error
  const failed = ids.filter((_, index) => results[index]!.status === 'rejected')
  const text = `cannot reach broker ${failed.join(' or ')} (${error.code}), whose level is therefore unknown`
  throw new CliError(text, exitCode.unreachable)
}

/** A broker that counts as down may only be cut off, and then returns with its old level. */
async function noteSkipped (cluster: Session['cluster'], asked: readonly number[]): Promise<void> {
  const status = await new ClusterAdmin(cluster).status().catch(() => undefined)
  if (status === undefined) return printNote('note: brokers that are down are skipped, and could not be listed')
  for (const { nodeId } of status.brokers) {
    if (!asked.includes(nodeId)) printNote(`note: broker ${nodeId} is down, and was skipped`)
  }
}

async function chosenBrokers (cluster: Session['cluster'], only: string | undefined): Promise<number[]> {
  if (only !== undefined && !/^\d+$/.test(only)) reject('--only', only, "a broker's numeric id")
  const running = (await cluster.brokers()).map(({ id }) => id).sort((a, b) => a - b)
  if (only === undefined) return running
  if (running.includes(Number(only))) return [Number(only)]
  throw notFoundError(`there is no running broker ${only}, only ${running.join(', ')}`)
}
