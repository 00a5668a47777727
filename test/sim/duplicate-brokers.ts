/**
 * Machines that start on a snapshot of a broker's disk. The copy of broker N is broker 10 + N, and its settings name
 * only other copies.
 *
 * - OneIdentity: no broker sends clients to a duplicate, and only a duplicate takes itself for one.
 */
import { dirname } from 'node:path'
import { replaceWhole } from '../../src/storage/disk/checked-file.ts'
import { metadata } from '../../src/protocol/apis/metadata.ts'
import { SimClient } from './clients/sim-client.ts'
import type { Battlefield } from './faults/fault-kind.ts'
import { SimBroker } from './sim-broker.ts'

const copyOffset = 10
const lookMs = 100
const waitMsMax = 30_000

type Field = Omit<Battlefield, 'random'>

export class Copies {
  readonly #field: Field
  readonly #client: SimClient

  constructor (field: Field) {
    const { world, clients: net, brokers: servers } = this.#field = field
    this.#client = new SimClient({ name: 'twin-watcher', world, net, servers, topic: '' })
  }

  /** Returns a machine that has the broker's present files, and has not started. */
  of (original: SimBroker): SimBroker {
    const { world, clients, peers, brokers } = this.#field
    const [number, founders] = [original.number + copyOffset, brokers.map(({ number }) => number + copyOffset)]
    const { config } = original
    const copy = new SimBroker({ number, world, clients, peers, founders, config, diskMs: 0.1, hasDate: true })
    copy.configure({ nodeId: config.nodeId })
    this.copyFiles(original, copy)
    return copy
  }

  copyFiles (original: SimBroker, copy: SimBroker): void {
    const files = [...original.disk.sizes.keys()].map(path => [path, original.disk.peek(path)] as const)
    this.#field.world.complete('the disk is copied', waitMsMax, async () => {
      for (const [path, bytes] of files) {
        await copy.disk.makeFolder(dirname(path))
        await replaceWhole(copy.disk, path, bytes.length === 0 ? [] : [bytes])
      }
    })
  }

  /** Returns the hosts to which a broker sends its clients, or none if it does not respond. */
  hostsAt (witness: SimBroker): string[] {
    const request = { topics: [], allowAutoTopicCreation: false }
    return this.#field.world.complete(
      'a broker responds',
      waitMsMax,
      async () =>
        await new Promise<string[]>(resolve => {
          this.#client.call(witness, metadata, 12, request, found => resolve(found?.brokers.map(one => one.host) ?? []))
        })
    )
  }

  /** Starts the duplicates that do not run, and lets time pass until each has stopped itself. */
  expectToStop (...duplicates: SimBroker[]): void {
    const { world, brokers } = this.#field
    const stops = new Map(duplicates.map(duplicate => [duplicate, world.noted('twin-stops', duplicate.number)]))
    const hasStopped = (duplicate: SimBroker): boolean =>
      world.noted('twin-stops', duplicate.number) > stops.get(duplicate)!
    for (const duplicate of duplicates) {
      world.note('twin', duplicate.number, () => '')
      duplicate.start()
    }
    for (const endMs = world.nowMs + waitMsMax; !duplicates.every(hasStopped);) {
      if (world.nowMs > endMs) world.violate('OneIdentity', `a duplicate still runs after ${waitMsMax} ms`)
      world.run(world.nowMs + lookMs)
      for (const witness of brokers.filter(broker => broker.incarnation?.paused === false && !stops.has(broker))) {
        const host = this.hostsAt(witness).find(host => duplicates.some(({ config }) => config.bindAddr === host))
        if (host !== undefined) world.violate('OneIdentity', `broker ${witness.number} sends clients to ${host}`)
      }
      for (const duplicate of duplicates.filter(hasStopped)) duplicate.switchOff()
    }
  }
}
