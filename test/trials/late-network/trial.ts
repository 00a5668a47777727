/**
 * Processes work on jobs and messages while each goes through its own series of spells. All work falls into a spell or
 * just before one: 100 jobs, 500 messages and 25 pairs of related calls each. No spell is as long as the default
 * timeout, so every call must succeed.
 *
 * Each process is the only worker of two tubes. In `steady`, the TTR is an hour, so a stranded job stays visible. In
 * `brief`, reservations expire during a spell, and an observer cancels half of the jobs that it then finds waiting.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { projectRoot } from '../../support/folders.ts'
import { adopt } from '../../support/process-stats.ts'
import { builtCommand } from '../../support/start-command.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { JobQueue } from '../../../src/jobs/index.ts'
import type { Teardowns } from '../../broker/kit.ts'
import type { OutageProxy } from '../../support/outage-proxy.ts'
import { valuesIn } from '../../client/transaction-kit.ts'
import { until } from '../../support/until.ts'
import { Ledger, machineMs, type Note } from './ledger.ts'
import { relatedCalls } from './related-calls.ts'
import { type Order, type ServiceOptions, topic } from './service.ts'
import { Site } from './site.ts'
import { spells, type Victim } from './spells.ts'

export interface TrialOptions {
  readonly spellCount: number
  readonly spellMsMax: number
  readonly seed: number
  /** The checkout whose SDK and broker run. Another one than this gets no group with the protocol of KIP-848. */
  readonly root?: string | undefined
  readonly print?: (line: string) => void
}

export interface TrialResult {
  readonly ledger: Ledger
  readonly throttles: number
  /** The longest time from the end of a spell until the jobs of the tube `steady` were done. */
  readonly recoveryMsMax: number
}

const processCount = 9
const steps = 25
const stepsBeforeSpell = 4
const spellMsMin = 3000
const briefTtrMs = 1500
/** A client notices a silent connection within ten seconds, and it may have several. */
const patienceMs = 45_000

export async function runTrial (t: Teardowns, options: TrialOptions): Promise<TrialResult> {
  const { spellCount, spellMsMax, seed, root = projectRoot, print } = options
  builtCommand(root)
  const site = await Site.open(t, root)
  await site.observer.admin().createTopic({ name: topic, partitions: 6 })
  const groups = (['classic', 'share', 'consumer'] as const).slice(0, root === projectRoot ? 3 : 2)
  const ledger = new Ledger(groups.slice(0, spellCount))
  const services = Array.from({ length: Math.min(processCount, spellCount) }, (_, i) => {
    const group = groups[i % groups.length]!
    return new Service(t, site, ledger, { root, brokers: site.address, name: `service-${i}`, group })
  })
  for (const service of services) await service.settle()

  const [random, names] = [seededRandom(seed), Object.keys(spells)]
  let [begun, recoveryMsMax] = [0, 0]
  await Promise.all(services.map(async service => {
    while (begun < spellCount) {
      const [spell, number] = [names[begun % names.length]!, ++begun]
      const ms = Math.round(spellMsMin + (spellMsMax - spellMsMin) * random.next() ** 3)
      const recoveryMs = await service.endure(spell, ms)
      recoveryMsMax = Math.max(recoveryMsMax, recoveryMs)
      print?.(`${number}: ${service.name}, ${spell} for ${ms} ms; its jobs were done ${recoveryMs} ms later`)
    }
  }))
  await patiently(() => ledger.isConsumed)
  await Promise.all(services.map(async service => await service.close()))

  ledger.checkJobs()
  ledger.checkMessages((await valuesIn(site.address, topic)).map(value => value.trim()))
  for (const { pair, tube } of ledger.related) {
    if (!await relatedCalls[pair]!.isInOrder(site.observer.jobs(), tube)) ledger.blame(`wrong results (${pair})`, tube)
  }
  return { ledger, throttles: await site.throttles(), recoveryMsMax }
}

/** Waits until the condition holds, or gives up so that the caller can report what is missing. */
async function patiently (holds: () => boolean | Promise<boolean>): Promise<void> {
  const endMs = performance.now() + patienceMs
  while (!await holds() && performance.now() < endMs) await sleep(200)
}

class Service implements Victim {
  readonly name: string
  readonly network: OutageProxy
  readonly #site: Site
  readonly #ledger: Ledger
  /** The observer's. */
  readonly #queue: JobQueue
  readonly #child: ChildProcess
  /** Its start counts as an order. */
  #openOrders = 1
  #puts = 0

  constructor (t: Teardowns, site: Site, ledger: Ledger, options: ServiceOptions) {
    this.name = options.name
    this.network = site.networkOf(this.name)
    this.#site = site
    this.#ledger = ledger
    this.#queue = site.observer.jobs()
    const execArgv = ['--disable-warning=RingMQWarning']
    this.#child = adopt(fork(join(import.meta.dirname, 'service.ts'), [JSON.stringify(options)], { execArgv }))
    this.#child.on('message', (notes: Note[]) => {
      for (const note of notes) {
        if (note.kind === 'settled') this.#openOrders--
        else ledger.add(note)
      }
    })
    t.teardown(() => this.#child.kill('SIGKILL'))
  }

  /** @returns the milliseconds from the spell's end until the steady jobs were done */
  async endure (spell: string, ms: number): Promise<number> {
    const stepMs = ms / (steps - stepsBeforeSpell)
    await this.#work(stepsBeforeSpell, spellMsMin / steps)
    await Promise.all([spells[spell]!(this, ms), this.#work(steps - stepsBeforeSpell, stepMs)])
    const endedMs = performance.now()
    await this.settle()
    await patiently(async () => await this.#isDrained('steady'))
    for (const { id } of await this.#queue.peekBatch(`${this.name}-steady`, 'reserved', 1000)) {
      this.#ledger.blame('jobs that stayed reserved', `${id} (${spell})`)
      await this.#cancel(id)
    }
    return Math.round(performance.now() - endedMs)
  }

  async freeze (ms: number): Promise<void> {
    this.#child.send('freeze' satisfies Order)
    await until(() => readFileSync(`/proc/${this.#child.pid}/stat`, 'latin1').includes(') T '), 'it is frozen')
    await sleep(ms)
    this.#child.kill('SIGCONT')
  }

  async throttle (ms: number): Promise<void> {
    const [admin, entity] = [this.#site.observer.admin(), { clientId: this.name }]
    await admin.setQuotas(entity, { producer_byte_rate: 3000, consumer_byte_rate: 10_000 })
    await sleep(ms)
    await admin.setQuotas(entity, { producer_byte_rate: null, consumer_byte_rate: null })
  }

  async settle (): Promise<void> {
    await until(() => this.#openOrders === 0 || !this.#child.connected, `the calls of ${this.name} have ended`)
    if (this.#openOrders > 0) throw new Error(`${this.name} has crashed`)
  }

  async close (): Promise<void> {
    await patiently(async () => await this.#isDrained('brief'))
    this.#order('close')
    await this.settle()
  }

  #order (order: Order): void {
    this.#openOrders++
    this.#child.send(order)
  }

  async #work (stepCount: number, stepMs: number): Promise<void> {
    for (let step = 0; step < stepCount; step++) {
      this.#order('step')
      await Promise.all([this.#put('steady', 3_600_000), this.#put('brief', briefTtrMs), sleep(stepMs)])
      for (const { id, attempts, body } of await this.#queue.peekBatch(`${this.name}-brief`, 'ready', 100)) {
        const job = JSON.parse(String(body)) as string
        if (/[02468]$/.test(job) && await this.#cancel(id)) {
          this.#ledger.add({ kind: 'cancelled', job, id, attempts, atMs: machineMs() })
        }
      }
      this.#puts++
    }
  }

  async #put (kind: string, ttr: number): Promise<void> {
    const tube = `${this.name}-${kind}`
    const job = `${tube} ${this.#puts}`
    this.#ledger.add({ kind: 'put', job, id: await this.#queue.put(tube, JSON.stringify(job), { ttr }) })
  }

  async #cancel (id: number): Promise<boolean> {
    return await this.#queue.cancel(id).catch(error => {
      if (error.code !== 'NOT_FOUND') throw error
      return false
    })
  }

  async #isDrained (kind: string): Promise<boolean> {
    const { ready, delayed, reserved } = await this.#queue.stats(`${this.name}-${kind}`)
    return ready + delayed + reserved === 0
  }
}
