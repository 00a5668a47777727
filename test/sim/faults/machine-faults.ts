/** What goes wrong at one broker: its process, its disk, its clocks, its clients. */
import type { SimBroker } from '../sim-broker.ts'
import type { FaultKind } from './fault-kind.ts'

const writebackMs = 200

/** All syncs fail, and so do some writes, and the kernel's own attempts to write dirty pages. */
const beginWriteErrors: FaultKind['begin'] = ({ world }, broker, strength) => {
  let isOver = false
  const writeBack = (): void => {
    if (isOver) return
    if (broker.disk.failWriteback()) world.note('sync-failed', broker.number, () => 'in the background')
    world.plan(writebackMs, 'writeback', undefined, writeBack)
  }
  Object.assign(broker.faults, { syncFails: 1, writeFails: strength ** 4 })
  writeBack()
  return () => {
    isOver = true
    Object.assign(broker.faults, { syncFails: 0, writeFails: 0 })
  }
}

function beginStop (broker: SimBroker, stopped = (): void => {}): () => void {
  let isOver = false
  broker.stop(() => {
    stopped()
    if (isOver) broker.start()
  })
  return () => {
    isOver = true
    // One that has not ended by now is in the middle of it, and begins again by itself.
    broker.start()
  }
}

export const machineFaults: readonly FaultKind[] = [
  {
    name: 'crash',
    losesUnsynced: true,
    lastsMs: 5000,
    begin: (_field, broker) => {
      broker.crash()
      return () => broker.start()
    }
  },
  {
    name: 'kill',
    lastsMs: 5000,
    begin: (_field, broker) => {
      broker.kill()
      return () => broker.start()
    }
  },
  { name: 'stop', lastsMs: 2000, begin: (_field, broker) => beginStop(broker) },
  {
    name: 'reboot',
    // Another fault may keep the stop from being clean.
    losesUnsynced: true,
    lastsMs: 2000,
    begin: (_field, broker) => beginStop(broker, () => broker.crash())
  },
  {
    name: 'pause',
    lastsMs: 6000,
    begin: (_field, broker) => {
      broker.pause()
      return () => broker.goOn()
    }
  },
  {
    name: 'failed-sync',
    evidence: 'sync-failed',
    lastsMs: 3000,
    begin: (_field, broker, strength) => {
      broker.faults.syncFails = 0.02 + 0.3 * strength
      return () => {
        broker.faults.syncFails = 0
      }
    }
  },
  { name: 'write-errors', evidence: 'sync-failed', lastsMs: 3000, begin: beginWriteErrors },
  {
    name: 'dropped-pages',
    evidence: 'sync-failed',
    losesUnsynced: true,
    lastsMs: 3000,
    begin: (field, broker, strength) => {
      const end = beginWriteErrors(field, broker, strength)
      return () => {
        end()
        broker.dropFailedPages()
        broker.start()
      }
    }
  },
  {
    name: 'dying-disk',
    evidence: 'sync-failed',
    losesUnsynced: true,
    corner: true,
    lastsMs: 3000,
    begin: ({ world, random }, broker, strength) => {
      broker.faults.syncFails = 0.2 + 0.5 * strength
      return () => {
        broker.faults.syncFails = 0
        broker.crash()
        world.plan(1000 * random.next(), 'power-is-back', undefined, () => broker.start())
      }
    }
  },
  {
    name: 'lost-folder',
    evidence: 'folder-removed',
    corner: true,
    once: true,
    lastsMs: 3000,
    begin: ({ partition }, broker) => {
      broker.kill()
      broker.removePartition(partition)
      return () => broker.start()
    }
  },
  {
    name: 'failed-io',
    evidence: 'io-failed',
    lastsMs: 2000,
    begin: (_field, broker, strength) => {
      broker.faults.othersFail = 0.01 + 0.1 * strength
      return () => {
        broker.faults.othersFail = 0
      }
    }
  },
  {
    name: 'slow-disk',
    lastsMs: 8000,
    begin: (_field, broker, strength) => {
      broker.faults.slowness = 10 ** (1 + 2 * strength)
      return () => {
        broker.faults.slowness = 1
      }
    }
  },
  {
    name: 'stalled-disk',
    evidence: 'disk-stalled',
    lastsMs: 4000,
    begin: (_field, broker, strength) => {
      broker.faults.stallMs = 200 + 1800 * strength
      return () => {
        broker.faults.stallMs = 0
      }
    }
  },
  {
    name: 'full-disk',
    lastsMs: 8000,
    begin: (_field, broker, strength) => {
      broker.room(Math.floor((1 - strength) ** 5 * (48 << 10)))
      return () => broker.room(Infinity)
    }
  },
  {
    name: 'clock-drift',
    lastsMs: 20_000,
    begin: (_field, broker, strength) => {
      broker.clock.setRate(0.9 + 0.2 * strength)
      return () => broker.clock.setRate(1)
    }
  },
  {
    name: 'clock-jump',
    lastsMs: 10_000,
    begin: (_field, broker, strength) => {
      const ms = Math.floor((strength - 0.5) * 7_200_000)
      broker.clock.jump(ms)
      return () => broker.clock.jump(-ms)
    }
  },
  {
    name: 'clients-cut-off',
    lastsMs: 8000,
    begin: ({ clients }, broker) => {
      clients.cut.add(broker.number)
      return () => {
        clients.cut.delete(broker.number)
      }
    }
  }
]
