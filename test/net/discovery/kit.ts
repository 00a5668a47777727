/** An etcd of the test's own, and what tests of discovery share. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Logger } from '../../../src/base/logging/logger.ts'
import type { MemberId, NodeId } from '../../../src/base/ids.ts'
import type { BrokerRecord } from '../../../src/net/discovery/etcd-cluster.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'

/** Why tests with a real etcd cannot run here; undefined: they can. */
export const withoutEtcd: string | undefined = spawnSync('etcd', ['--version']).status === 0
  ? undefined
  : 'there is no etcd in PATH (Debian: apt-get install etcd-server)'

/** Keeps what is logged: `level message`. */
export function keepLines (lines: string[]): Logger {
  const say = (level: string) => (_fields: unknown, message: string): void => {
    lines.push(`${level} ${message}`)
  }
  return { info: say('info'), warn: say('warn'), error: say('error') } as unknown as Logger
}

export function brokerRecord (member: number, clusterId = 'cluster-1'): BrokerRecord {
  return {
    clusterId,
    nodeName: `b${member}`,
    directoryId: `directory-${member}`,
    nodeId: member as NodeId,
    member: member as MemberId,
    host: `10.0.0.${member}`,
    port: 7001
  }
}

/** A real etcd, killed with the test, that keeps its data and its port over a restart. */
export class EtcdServer {
  readonly endpoint: string
  readonly #arguments: readonly string[]
  readonly #healthUrl: string
  #child: ChildProcess | undefined

  private constructor (
    folder: string,
    [port, peerPort, healthPort]: readonly number[],
    tlsArguments: readonly string[]
  ) {
    const isTls = tlsArguments.length > 0
    this.#healthUrl = `http://127.0.0.1:${isTls ? healthPort : port}`
    this.endpoint = `127.0.0.1:${port}`
    const [client, peer] = [`${isTls ? 'https' : 'http'}://${this.endpoint}`, `http://127.0.0.1:${peerPort}`]
    this.#arguments = [
      '--data-dir',
      folder,
      '--listen-client-urls',
      client,
      '--advertise-client-urls',
      client,
      '--listen-peer-urls',
      peer,
      '--initial-advertise-peer-urls',
      peer,
      '--initial-cluster',
      `default=${peer}`,
      ...isTls ? [...tlsArguments, '--listen-metrics-urls', this.#healthUrl] : []
    ]
  }

  /** @param tlsArguments  etcd's flags for serving clients over TLS, if it is to do so */
  static async start (t: Test, tlsArguments: readonly string[] = []): Promise<EtcdServer> {
    const folder = await mkdtemp(join(tmpdir(), 'ringmq-etcd-'))
    const etcd = new EtcdServer(folder, [await freePort(), await freePort(), await freePort()], tlsArguments)
    t.teardown(async () => {
      await etcd.kill()
      await rm(folder, { recursive: true, force: true })
    })
    await etcd.start()
    return etcd
  }

  async start (): Promise<void> {
    const child = spawn('etcd', this.#arguments, { stdio: 'ignore' })
    this.#child = child
    await until(async () => {
      if (child.exitCode !== null) throw new Error(`etcd ended with ${child.exitCode}`)
      return await fetch(`${this.#healthUrl}/health`).then(
        async response => (await response.text()).includes('true'),
        () => false
      )
    }, 'etcd is healthy')
  }

  async kill (): Promise<void> {
    const child = this.#child
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    await new Promise(resolve => {
      child.once('exit', resolve)
      child.kill('SIGKILL')
    })
  }

  /** Stops answering, with its port open. */
  freeze (): void {
    this.#child?.kill('SIGSTOP')
  }

  thaw (): void {
    this.#child?.kill('SIGCONT')
  }
}
