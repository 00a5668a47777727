/** Parts for tests that choose every event of one replica. */
import type { Term } from '../../../../src/base/ids.ts'
import { PendingMessages } from '../../../../src/actors/partition/pending/pending-messages.ts'
import { SlotState, type PendingSlots } from '../../../../src/storage/pending/slots.ts'
import type { SiteLogOptions } from './model/site-log.ts'
import { Site } from './model/site.ts'

/** Delivers the site's events, except those of some kinds, until none is left or timers only repeat. */
export function arrive (site: Site, ...heldKinds: string[]): void {
  for (let left = 30, at; left > 0 && (at = site.bag.findIndex(({ kind }) => !heldKinds.includes(kind))) >= 0; left--) {
    site.receive(at)
    site.pending.checkInvariants()
  }
}

export function commitAll (site: Site, ...heldKinds: string[]): void {
  arrive(site, ...heldKinds)
  site.commit(site.log.logEndOffset)
  arrive(site, ...heldKinds)
}

/** Returns a leader with a waiting message for each text. It delivers one message in a turn. */
export function leaderWith (texts: Iterable<string>, options?: SiteLogOptions): Site {
  const site = new Site(PendingMessages, 1, options)
  site.lead(1 as Term)
  site.commit(1)
  for (const text of texts) site.put(text, false)
  commitAll(site)
  return site
}

/** Lets the messages become due. The site's wheel names each slot twice, which would allow only one delivery. */
export function makeDue (site: Site): void {
  site.tick()
  site.bag = site.bag.map(event => event.kind === 'wheel-due' ? { ...event, items: [...new Set(event.items)] } : event)
}

/** Adds a waiting message whose body is at a place, and returns its slot. */
export function addSlot (slots: PendingSlots, segment: number, bytes: number, position = 0, due = 0): number {
  const columns = { due, state: SlotState.waiting, idempotencyKey: '', priority: 0, attempts: 0, token: 0 }
  return slots.set(slots.end, columns, { segment, position, bytes })
}
