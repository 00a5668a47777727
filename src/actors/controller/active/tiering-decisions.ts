/** Validates the settings of tiered topics by the rules of Kafka's `LogConfig`. Other topics ignore these settings. */
import { longer } from '../../../config/agreed-retention.ts'
import { isTiered, tieringSetting } from '../../../config/tiering.ts'
import type { MetadataState } from '../metadata/state.ts'
import type { ControllerArchive } from '../options.ts'
import { clearingLimits } from './archive-clearing.ts'

type Config = Readonly<Record<string, string>>

export interface TieringContext extends Partial<Pick<MetadataState, 'brokers' | 'endedArchives'>> {
  readonly archive?: Omit<ControllerArchive, 'run' | 'grace'> | undefined
}

/** Returns why tiering cannot be turned on or off. A topic that stays tiered can be altered even without a store. */
export function switchProblem (
  before: Config,
  after: Config,
  { archive, endedArchives }: TieringContext
): string | undefined {
  if (isTiered(before) === isTiered(after)) return undefined
  if (isTiered(before)) {
    return after['remote.log.delete.on.disable'] === 'true'
      ? undefined
      : `turning ${tieringSetting} off deletes the archived messages, so it needs remote.log.delete.on.disable=true; ` +
        'to keep them and only stop the uploads, leave it on and set remote.log.copy.disable=true'
  }
  if (archive?.lacks !== undefined) return `${tieringSetting} needs ${archive.lacks}`
  return endedArchives !== undefined && endedArchives.size >= clearingLimits.foldersMax
    ? `${tieringSetting} must wait until the archives of ${endedArchives.size} former topics have been removed; ` +
      'check that the brokers can delete objects in archive.store, or lower archive.grace'
    : undefined
}

/** @param config  includes the settings that the topic inherits from the cluster */
export function localRetentionProblem (config: Config, context: TieringContext): string | undefined {
  for (const name of ['retention.bytes', 'retention.ms'] as const) {
    const [localText = '-2', totalText = longestDefault(name, context)] = [config[`local.${name}`], config[name]]
    const [local, total] = [Number(localText), Number(totalText)]
    if (local === -2 || local === total) continue
    const ofTotal = `${name}, which is ${totalText}${name in config ? '' : ' by default'}`
    if (total >= 0 && (local === -1 || local > total)) {
      return `local.${name} is ${local === -1 ? '-1 (no limit)' : localText}, but must not exceed ${ofTotal}`
    }
    if (config['remote.log.copy.disable'] === 'true') {
      return 'with remote.log.copy.disable=true, new messages stay on the brokers until they expire, ' +
        `so local.${name} must be -2 or equal ${ofTotal}`
    }
  }
  return undefined
}

/** A tiered topic takes the longest default of any broker, so the controller's own must not cause a refusal. */
function longestDefault (name: 'retention.bytes' | 'retention.ms', { archive, brokers }: TieringContext): number {
  const field = name === 'retention.ms' ? 'retentionMs' : 'retentionBytes'
  const registered = Array.from(brokers?.values() ?? [], ({ retention }) => retention?.[field] ?? 0)
  return registered.reduce(longer, archive?.defaults[name] ?? -1)
}
