/** The YAML texts of beanstalkd's statistics. The keys and their order are part of the protocol. */
import { earlierState, type SeenJob, type TubeCounts } from '../../actors/partition/jobs/messages.ts'

const seconds = (ms: number): number => Math.floor(ms / 1000)

function yaml (values: Readonly<Record<string, string | number>>): string {
  let text = '---\n'
  for (const key in values) text += `${key}: ${values[key]}\n`
  return text
}

/**
 * Clients of the Kafka port may use any text as a tube name. A name that beanstalkd would not allow is quoted, because
 * it could otherwise be read as several lines.
 */
const yamlName = (tube: string): string => /^[\w+/;.$()][\w+/;.$()-]*$/.test(tube) ? tube : JSON.stringify(tube)

export const yamlTubes = (tubes: readonly string[]): string =>
  '---\n' + tubes.map(tube => `- ${yamlName(tube)}\n`).join('')

/** Returns the response to `stats-job`. `wallMs` is the current wall-clock time. */
export const jobStats = (job: SeenJob, wallMs: number): string => yaml({
  id: job.id,
  tube: yamlName(job.tube),
  state: earlierState(job.state),
  pri: job.priority,
  age: Math.max(0, seconds(wallMs - job.createdMs)),
  delay: seconds(job.delayMs),
  ttr: seconds(job.ttrMs),
  'time-left': seconds(job.remainingMs),
  file: 0,
  reserves: job.reserves,
  timeouts: job.timeouts,
  releases: job.releases,
  buries: job.buries,
  kicks: job.kicks
})

/** beanstalkd has no state for a parent job that waits for its child jobs, so such a job counts as delayed. */
const delayedIn = ({ delayed, blocked = 0, failed = 0 }: TubeCounts): number => delayed + blocked + failed

export const tubeStats = (tube: TubeCounts): string => yaml({
  name: yamlName(tube.name),
  'current-jobs-urgent': tube.urgent,
  'current-jobs-ready': tube.ready,
  'current-jobs-reserved': tube.reserved,
  'current-jobs-delayed': delayedIn(tube),
  'current-jobs-buried': tube.buried,
  'total-jobs': tube.put,
  'current-using': tube.using,
  'current-watching': tube.watching,
  'current-waiting': tube.waiting,
  'cmd-delete': tube.deleted,
  'cmd-pause-tube': tube.pauses,
  pause: seconds(tube.pauseMs),
  'pause-time-left': seconds(tube.pauseLeftMs)
})

/** The part of `stats` that describes this process, summed over its threads. */
export interface ProcessStats {
  /** The command counts, in the order in which they are shown. */
  readonly commands: ReadonlyArray<readonly [name: string, count: number]>
  readonly jobsPut: number
  readonly jobBytesMax: number
  readonly connections: number
  readonly producers: number
  readonly workers: number
  readonly waits: number
  readonly connectionsOpened: number
  readonly isDraining: boolean
  readonly uptimeSeconds: number
  /** Identifies this run of the broker. */
  readonly id: string
  readonly host: { readonly name: string, readonly os: string, readonly platform: string }
}

/** The beanstalkd version whose commands are supported. Clients read it to decide which commands they may use. */
const protocolVersion = '1.12'
/** The values that beanstalkd reports when it runs without a binlog. */
const noLog = {
  'binlog-oldest-index': 0,
  'binlog-current-index': 0,
  'binlog-records-migrated': 0,
  'binlog-records-written': 0,
  'binlog-max-size': 10485760
}

export function serverStats (tubes: readonly TubeCounts[], stats: ProcessStats): string {
  const sum = (count: (tube: TubeCounts) => number): number => tubes.reduce((total, tube) => total + count(tube), 0)
  const { user, system } = process.cpuUsage()
  return yaml({
    'current-jobs-urgent': sum(tube => tube.urgent),
    'current-jobs-ready': sum(tube => tube.ready),
    'current-jobs-reserved': sum(tube => tube.reserved),
    'current-jobs-delayed': sum(delayedIn),
    'current-jobs-buried': sum(tube => tube.buried),
    ...Object.fromEntries(stats.commands.map(([name, count]) => [`cmd-${name}`, count])),
    'job-timeouts': sum(tube => tube.timeouts),
    'total-jobs': stats.jobsPut,
    'max-job-size': stats.jobBytesMax,
    'current-tubes': tubes.length,
    'current-connections': stats.connections,
    'current-producers': stats.producers,
    'current-workers': stats.workers,
    'current-waiting': stats.waits,
    'total-connections': stats.connectionsOpened,
    pid: process.pid,
    version: `"${protocolVersion}"`,
    'rusage-utime': cpuSeconds(user),
    'rusage-stime': cpuSeconds(system),
    uptime: stats.uptimeSeconds,
    ...noLog,
    draining: String(stats.isDraining),
    id: stats.id,
    hostname: stats.host.name,
    os: stats.host.os,
    platform: stats.host.platform
  })
}

const cpuSeconds = (microseconds: number): string => (microseconds / 1e6).toFixed(6)
