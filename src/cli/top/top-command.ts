/** Implements `top`: reads fresh samples from all brokers, and redraws the terminal. */
import { setTimeout as sleep } from 'node:timers/promises'
import { MonitorAdmin } from '../../client/admin/monitor-admin.ts'
import { ignoreDenial, isDenial } from '../../client/errors/broker-error.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { describeCluster } from '../../protocol/apis/describe-cluster.ts'
import { Operation } from '../../protocol/domain/acl.ts'
import { mergeTraffic } from '../../protocol/domain/traffic.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { printJson, printNote } from '../terminal/output.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { parseSpan, reject } from '../terminal/times.ts'
import { type Screen, screenOf, type SectionName, shownSeries, type Snapshot, snapshotOf } from './top-view.ts'

export interface TopFlags extends ClientFlags {
  readonly interval?: string
  readonly once?: boolean
}

const viewKeys: Readonly<Record<string, SectionName | undefined>> = {
  a: undefined,
  t: 'topics',
  g: 'groups',
  j: 'tubes',
  c: 'clients'
}
/** In raw mode, Ctrl-C and Ctrl-D arrive as characters. */
const quitKeys = ['q', '\x03', '\x04']
/** Escape codes that enter and leave the terminal's alternate screen, with the cursor and line wrapping off. */
const [enter, leave] = ['\x1b[?1049h\x1b[?25l\x1b[?7l', '\x1b[?7h\x1b[?25h\x1b[?1049l']

export async function top ({ cluster }: Session, { interval = '2s', once, json }: TopFlags): Promise<void> {
  const intervalMs = parseSpan('--interval', interval)
  if (intervalMs < 100 || intervalMs > 3_600_000) reject('--interval', interval, 'from 100ms to 1h')
  const admin = new MonitorAdmin(cluster)
  const read = async (): Promise<Snapshot> => {
    // Alerts, threads and clients need the right to describe the cluster. Users without it still see their own topics.
    // Ask for the right first, because a denied request would appear in the audit log.
    const { clusterAuthorizedOperations: allowed } = await (await cluster.any())
      .request(describeCluster, 0, { includeClusterAuthorizedOperations: true })
    const ofCluster = (allowed & 1 << Operation.Describe) === 0 ? undefined : admin
    const [{ series, incomplete, omitted }, alerts, threads, traffic] = await Promise.all([
      admin.history({ names: shownSeries, range: 'now' }),
      ofCluster?.alerts().catch(ignoreDenial),
      ofCluster?.history({ names: ['broker.activeThreads'], range: 'now' }).catch(ignoreDenial),
      ofCluster?.traffic().catch((error: unknown) => {
        if (!(error instanceof RingMQError)) throw error
        return isDenial(error)
          ? undefined
          : { ...mergeTraffic([]), incomplete: [{ code: error.code, detail: error.message }] }
      })
    ])
    return snapshotOf([...series, ...threads?.series ?? []], alerts?.firing ?? [], incomplete, traffic, omitted)
  }
  const first = await read()
  if (json === true) return printJson(first)
  if (once !== true && process.stdout.isTTY && process.env.TERM !== 'dumb') return await follow(first, read, intervalMs)
  console.log(screenOf(first).join('\n'))
  for (const { detail } of first.incomplete) printNote(`ringmq: no response from ${detail}`)
}

async function follow (snapshot: Snapshot, read: () => Promise<Snapshot>, intervalMs: number): Promise<void> {
  const { stdin, stdout } = process
  const stop = new StopSignal()
  const quit = new AbortController()
  const signal = AbortSignal.any([stop.signal, quit.signal])
  const ended = new Promise<undefined>(resolve => signal.addEventListener('abort', () => resolve(undefined)))
  let only: SectionName | undefined
  let failure: string | undefined
  const draw = (): void => {
    const screen: Screen = { columns: stdout.columns || 80, rows: stdout.rows || 24, only, failure }
    stdout.write(`\x1b[H${screenOf(snapshot, screen).map(line => `\x1b[2K${line}`).join('\r\n')}\x1b[J`)
  }
  const onKeys = (keys: Buffer): void => {
    for (const key of keys.toString()) {
      if (quitKeys.includes(key)) quit.abort()
      else if (key in viewKeys) only = viewKeys[key]
    }
    draw()
  }
  stdout.on('resize', draw).write(enter)
  if (stdin.isTTY) stdin.setRawMode(true).on('data', onKeys)
  try {
    while (!signal.aborted) {
      draw()
      await sleep(intervalMs, undefined, { signal }).catch(() => {})
      try {
        snapshot = (signal.aborted ? undefined : await Promise.race([read(), ended])) ?? snapshot
        failure = undefined
      } catch (error) {
        // A failed request is shown on the screen, so that `top` keeps running while the brokers restart.
        if (!(error instanceof RingMQError)) throw error
        failure = error.message
      }
    }
  } finally {
    if (stdin.isTTY) stdin.off('data', onKeys).setRawMode(false).pause()
    stdout.off('resize', draw).write(leave)
    stop.release()
  }
}
