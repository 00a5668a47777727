/** Runs a starting broker's search for its original, with the addresses from its metadata log. */
import type { ControllerOptions } from '../../actors/controller/options.ts'
import { loggedEpoch, loggedLevel } from '../../actors/controller/registration.ts'
import { twinsLevel } from '../../protocol/domain/versions.ts'
import { epochIn, TwinCheck } from '../../net/discovery/twins.ts'
import { Unstartable } from '../../runtime/actors/cell.ts'
import type { OpenedMetadata } from './metadata-opening.ts'
import type { ReactorParts } from './reactor-parts.ts'

/** @throws Unstartable  after a call of `stopBroker`, if this broker is a twin */
export async function ruleOutTwin (
  { context: { init }, ports, logger }: Pick<ReactorParts, 'context' | 'ports' | 'logger'>,
  entries: OpenedMetadata['entries'],
  stopBroker: (reason: string) => void
): Promise<Pick<ControllerOptions, 'waitedMs' | 'onTwin' | 'isOutdated'>> {
  const { config: { nodeId: nodeName, dataDir }, membership, raftAddress: address, directoryId, incarnation } = init
  const stop = (reason: string): void => {
    logger.error({ reason }, 'this broker is a copy of a running one, and stops')
    stopBroker(reason)
  }
  if (address === undefined || membership.fresh) return { onTwin: reason => ({ run: () => stop(reason) }) }
  // At a start, the newest registrations are not yet known to be committed.
  const newer = entries.uncommitted().filter(record => record.kind === 'broker-registered')
  const byNode = new Map([...entries.machine.state.brokers.values(), ...newer].map(broker => [broker.nodeId, broker]))
  const brokers = [...byNode.values()].filter(({ raftHost }) => raftHost !== '')
    .map(({ directoryId, raftHost: host, raftPort: port }) => ({ directoryId, host, port }))
  const run = { nodeName, directoryId, incarnation, address }
  const mayNote = loggedLevel(entries) >= twinsLevel
  const check = new TwinCheck({ run, brokers, dataDir, mayNote, ports, logger, stop })
  const { reason, waitedMs } = await check.run()
  if (reason !== undefined) throw new Unstartable(reason)
  return {
    waitedMs,
    onTwin: reason => ({ run: () => check.stop(reason) }),
    isOutdated: reason => epochIn(reason) < loggedEpoch(entries, membership.nodeId)
  }
}
