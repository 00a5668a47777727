/** Implements `cluster log-level`. It needs no controller, because debug lines matter most when there is none. */
import { logLevel, setLogLevel } from '../../client/admin/log-level.ts'
import { type ClientFlags, placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, notFoundError } from '../failure.ts'
import { printResult } from '../terminal/output.ts'
import { reject } from '../terminal/times.ts'

export interface LogLevelFlags extends ClientFlags {
  readonly only?: string
}

const levels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal']

export async function showOrSetLogLevel (session: Session, flags: LogLevelFlags, level?: string): Promise<void> {
  if (level !== undefined && !levels.includes(level.toLowerCase())) reject('level', level, levels.join(', '))
  const { cluster, config } = session
  const ids = await chosenBrokers(cluster, flags.only)
  const results = await Promise.allSettled(ids.map(async broker => {
    if (level !== undefined) await setLogLevel(cluster, broker, level)
    return { broker, level: level?.toLowerCase() ?? await logLevel(cluster, broker) }
  }))
  const done = results.flatMap(result => result.status === 'fulfilled' ? [result.value] : [])
  const until = level === undefined ? '' : ' until it restarts'
  const lines = done.map(({ broker, level }) => `broker ${broker} logs at the level ${level}${until}`)
  if (done.length > 0) printResult(flags, lines.join('\n'), done)
  const failure = results.find(result => result.status === 'rejected')
  if (failure === undefined) return
  const failed = ids.filter((_, index) => results[index]!.status === 'rejected')
  const { text, code } = describeFailure(failure.reason, { ...placeOf(config), isCluster: cluster.brokerCount > 1 })
  throw new CliError(`broker ${failed.join(', broker ')}: ${text}`, code)
}

async function chosenBrokers (cluster: Session['cluster'], only: string | undefined): Promise<number[]> {
  if (only !== undefined && !/^\d+$/.test(only)) reject('--only', only, "a broker's numeric id")
  const running = (await cluster.brokers()).map(({ id }) => id).sort((a, b) => a - b)
  if (only === undefined) return running
  if (running.includes(Number(only))) return [Number(only)]
  throw notFoundError(`there is no running broker ${only}, only ${running.join(', ')}`)
}
