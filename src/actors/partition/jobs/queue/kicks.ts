/** Kicks (makes ready) a tube's buried or delayed jobs. There may be millions, so each event loop turn does a batch. */
import type { Outbox } from '../../../../runtime/actor.ts'
import type { JobChanges } from './job-changes.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import type { KickJobs } from '../messages.ts'
import type { Placement } from './placement.ts'

const kicksPerTurn = 8192

interface Kick {
  readonly request: KickJobs
  count: number
  readonly from: 'buried' | 'delayed'
}

export interface KicksOptions extends JobDependencies<'replica' | 'busy' | 'tables' | 'responses'> {
  readonly changes: JobChanges
  readonly placement: Placement
}

export class Kicks {
  readonly handlers = { 'kick-jobs': this.handle.bind(this) }
  readonly #options: KicksOptions

  constructor (options: KicksOptions) {
    this.#options = options
  }

  handle (request: KickJobs, out: Outbox): void {
    const { busy, tables } = this.#options
    const tube = tables.tubes.find(request.tube)
    // A kick applies to delayed jobs only if the tube has no buried job. So if the last buried job has an uncommitted
    // change, wait for that change before choosing which kind to kick.
    const slot = tube?.buried.count === 0 ? tube.lastPicked('buried') : -1
    const from = tube?.counts.buried === 0 && request.buriedOnly !== true ? 'delayed' : 'buried'
    if (busy.has(slot)) busy.wait(slot, () => this.handle(request, out))
    else this.#kick({ request, count: 0, from }, out)
  }

  #kick (kick: Kick, out: Outbox): void {
    const { replica, busy, tables, changes, placement, responses } = this.#options
    const { request } = kick
    const wanted = Math.min(kicksPerTurn, request.limit - kick.count)
    const heap = tables.tubes.find(request.tube)?.[kick.from]
    if (kick.count === 0 && !replica.canAppend) return responses.fail(request, out)
    let open = 0
    let busySlot = -1
    for (let slot = heap?.first ?? -1; slot !== -1 && open < wanted && replica.canAppend; slot = heap!.first) {
      if (tables.slots.due(slot) > (request.buriedUntilMs ?? Infinity)) break
      if (busy.has(slot)) {
        placement.setAside(slot)
        busySlot = slot
        continue
      }
      open++
      changes.kick(slot, () => {
        kick.count++
        if (--open === 0) this.#kick(kick, out)
      })
    }
    if (open > 0) return out.turnEnd()
    if (busySlot !== -1) return busy.wait(busySlot, () => this.#kick(kick, out))
    responses.confirm(out, () => responses.succeed(request, { count: kick.count }, out))
  }
}
