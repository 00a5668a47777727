/** The built broker in a cgroup, with a client that fills and drains its job queue, and one that watches its health. */
import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { jobFinish, jobPut } from '../../../src/protocol/apis/jobs.ts'
import { ErrorCode, errorName } from '../../../src/protocol/domain/error-code.ts'
import { freePort } from '../../support/ports.ts'
import { RawClient } from '../../support/raw-client.ts'
import { poll, until } from '../../support/until.ts'
import { type Cgroup, mountPoint } from './cgroup.ts'

const batchSize = 500
/** These would need more memory than any case allows. */
const batchesMax = 2000
const job = { tube: 'backlog', priority: 0, ttrMs: 60_000, body: Buffer.from('1') }

/** Long keys fill a broker with the least work. The job queue limits the number of fairness keys and debounce ids. */
function ladenJob (serial: number) {
  const id = String(serial).padEnd(250, 'x')
  const key = String(serial % 90_000).padEnd(200, 'x')
  const trace = String(serial).padEnd(1000, 'x')
  return { ...job, key, trace, delayMs: 86_400_000, ...serial < 250_000 ? { debounceId: id } : { ownId: id } }
}

export interface Start {
  /** Whether the broker sees only its own cgroup, as in a container. */
  readonly isContained?: boolean
  readonly flags?: readonly string[]
}

export class LimitedBroker implements AsyncDisposable {
  log = ''
  peakMib = 0
  slowestHealthMs = 0
  readonly failedProbes: string[] = []
  /** The ids of the waiting jobs, batch by batch. */
  readonly #batches: Array<readonly number[]> = []
  /** `/tmp` may be in memory, where the broker's files would count as its own. */
  readonly #folder = mkdtempSync('/var/tmp/ringmq-cgroups-')
  readonly #group: Cgroup
  #process: ChildProcess | undefined
  #client: RawClient | undefined
  #address = ''
  #serial = 0
  #isStopping = false
  #watching: Promise<void> | undefined
  /** A peak may last only a tenth of a second. */
  readonly #sampler = setInterval(() => (this.peakMib = Math.max(this.peakMib, this.#group.anonymousMib)), 20)

  constructor (group: Cgroup) {
    this.#group = group
  }

  get jobs (): number {
    return this.#batches.length * batchSize
  }

  get isAlive (): boolean {
    return this.#process?.exitCode === null && this.#process.signalCode === null
  }

  async start ({ isContained = false, flags = [] }: Start): Promise<void> {
    // A cached file is charged to its first reader. Only with an uncached copy does the broker pay for its own code.
    const node = join(this.#folder, 'node')
    copyFileSync(process.execPath, node)
    execFileSync('dd', [`of=${node}`, 'oflag=nocache', 'conv=notrunc,fdatasync', 'count=0', 'status=none'])
    const port = await freePort()
    this.#address = `127.0.0.1:${port}`
    const contain = ['unshare', '--cgroup', '--mount', 'sh', '-c', `mount --bind "$0" ${mountPoint} && exec "$@"`]
    this.#process = spawn('sh', [
      ...['-c', 'echo $$ > "$0/cgroup.procs" && exec "$@"', this.#group.folder],
      ...isContained ? [...contain, this.#group.folder] : [],
      ...[node, 'dist/cli/main.js', 'broker', '--data-dir', join(this.#folder, 'data'), '--threads', '2', ...flags],
      ...['--bind-port', String(port), '--jobs-port', '0']
    ], { stdio: ['ignore', 'pipe', 'pipe'] })
    for (const stream of [this.#process.stdout!, this.#process.stderr!]) stream.on('data', text => (this.log += text))
    await until(async () => !this.isAlive || await this.#page('ready').then(() => true, () => sleep(500, false)))
    this.#client = await RawClient.connect(this.#address)
    this.#isStopping = false
    if (this.jobs === 0) await this.untilAccepted()
    this.#watching = this.#watch()
    await until(async () => (await this.#put())?.includes('short of memory') ?? true, 'the jobs are loaded')
  }

  async stop (): Promise<void> {
    this.#isStopping = true
    await this.#watching
    this.#client!.close()
    const [[code]] = await Promise.all([once(this.#process!, 'exit'), this.#process!.kill('SIGTERM')])
    assert.equal(code, 0, 'the broker stops cleanly')
  }

  async #page (name: string): Promise<string> {
    const response = await fetch(`http://${this.#address}/${name}`, { signal: AbortSignal.timeout(10_000) })
    const text = await response.text()
    assert(response.ok, text)
    return text
  }

  async #watch (): Promise<void> {
    for (; this.isAlive && !this.#isStopping; await sleep(500)) {
      const startMs = performance.now()
      await this.#page('health').catch((error: Error) => this.failedProbes.push(error.message))
      this.slowestHealthMs = Math.max(this.slowestHealthMs, performance.now() - startMs)
    }
  }

  /** Garbage may keep the console from starting until the next collection. */
  async untilConsoleAnswers (): Promise<void> {
    const listTubes = async (): Promise<string> => await this.#page('api/v1/tubes').catch(String)
    assert.match(await poll(listTubes, text => text.includes('"items"'), 1000), /"items"/)
  }

  async gaugeMib (name: string): Promise<number> {
    return Number(new RegExp(`^ringmq_memory_${name}_bytes (\\S+)`, 'm').exec(await this.#page('metrics'))![1]) /
      2 ** 20
  }

  /** Returns the reason if the jobs are refused. */
  async #put (): Promise<string | undefined> {
    const jobs = Array.from({ length: batchSize }, () => ladenJob(this.#serial++))
    const { errorCode, errorMessage, ids } = await this.#client!.call(jobPut, 1, { jobs })
    if (errorCode !== ErrorCode.NONE) return `${errorName(errorCode)} ${errorMessage}`
    this.#batches.push(ids)
    return undefined
  }

  /** Puts jobs until the broker has refused them for `steadyMs`, because a collection may make room for more. */
  async fill (steadyMs: number): Promise<void> {
    for (let acceptedMs = performance.now(); performance.now() - acceptedMs < steadyMs;) {
      assert(this.#batches.length < batchesMax, 'the broker refuses nothing')
      const refusal = await this.#put()
      if (refusal === undefined) acceptedMs = performance.now()
      else await sleep(500, assert.match(refusal, /short of memory/))
    }
  }

  /** Deletes the oldest jobs, as workers would. Only they have traces, because the job queue limits those too. */
  async drain (share: number): Promise<void> {
    for (const ids of this.#batches.splice(0, Math.ceil(share * this.#batches.length))) {
      const { jobs } = await this.#client!.call(jobFinish, 1, { jobs: ids.map(id => ({ id, to: 'deleted' })) })
      assert.equal(jobs.filter(({ isDone }) => isDone).length, ids.length, 'the jobs are deleted')
    }
  }

  async untilAccepted (): Promise<void> {
    assert.equal(await poll(() => this.#put(), refusal => refusal === undefined, 1000), undefined)
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    clearInterval(this.#sampler)
    this.#client?.close()
    if (this.isAlive) await Promise.all([once(this.#process!, 'exit'), this.#process!.kill('SIGKILL')])
    rmSync(this.#folder, { recursive: true })
  }
}
