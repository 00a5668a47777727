/** The ways in which one broker half fails. None of them ends. */
import type { Stage } from './stage.ts'

interface Fault {
  /** What the summary or remedy of an alert must say. */
  readonly cause: RegExp
  /** Whether the fault lies between the victim and one peer, so that the alert may name either. */
  readonly isBetween?: true
  begin(stage: Stage, victim: number, peer: number): unknown
}

const dayMs = 86_400_000
/** How long a flapping link is down, and then up. */
const flapMs = 1500
const cut = /\bcut\b/

const withPeers = (victim: number, act: (peer: number) => unknown): unknown =>
  Promise.all([0, 1, 2].filter(index => index !== victim).map(act))
const cutLink = ({ network }: Stage, a: number, b: number): unknown =>
  Promise.all([network.block(a, b), network.block(b, a)])

const table = {
  'stalled-disk': { cause: /disk/, begin: ({ disks }, victim) => disks[victim]!.slow(dayMs) },
  'slow-syncs': { cause: /disk/, begin: ({ disks }, victim) => disks[victim]!.slow(5000) },
  frozen: { cause: /frozen/, begin: ({ cluster }, victim) => cluster.pause(victim) },
  // No bytes reach the victim, or none leave it.
  'cut-inbound': { cause: cut, begin: ({ network }, victim) => withPeers(victim, peer => network.block(peer, victim)) },
  'cut-outbound': {
    cause: cut,
    begin: ({ network }, victim) => withPeers(victim, peer => network.block(victim, peer))
  },
  // As with a firewall, only the connections that the peers open are silent, or only those that the victim opens.
  'firewall-inbound': {
    cause: cut,
    begin: ({ network }, victim) => withPeers(victim, peer => network.blockConnections(peer, victim))
  },
  'firewall-outbound': {
    cause: cut,
    begin: ({ network }, victim) => withPeers(victim, peer => network.blockConnections(victim, peer))
  },
  // Each side takes the other for stopped.
  'firewall-rejects': { cause: cut, begin: (stage, victim) => stage.reject(victim) },
  'cut-from-one': { cause: cut, isBetween: true, begin: cutLink },
  flapping: {
    cause: /\blink\b/,
    isBetween: true,
    begin (stage, victim, peer) {
      let turns = 0
      const flap = (): unknown => turns++ % 2 === 0 ? cutLink(stage, victim, peer) : stage.network.heal()
      const timer = setInterval(flap, flapMs)
      stage.atEnd(() => clearInterval(timer))
      return flap()
    }
  }
} satisfies Record<string, Fault>

export type FaultName = keyof typeof table
export const faults: Readonly<Record<FaultName, Fault>> = table
