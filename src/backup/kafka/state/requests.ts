/** What the readers of Kafka's state share: the size of their requests, and the wording of their refusals. */
import { printable } from '../../../base/text/printable.ts'
import { ErrorCode, errorName } from '../../../protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../protocol/api.ts'
import { BackupError } from '../../../storage/objects/backup-error.ts'
import { checkCode, type KafkaIo } from '../kafka-io.ts'

const namesPerRequest = 200
const namesShownMax = 10

/** Asks about a bounded number of items at a time, and joins the results. */
export async function inParts<Item, Result> (
  items: readonly Item[],
  ask: (part: Item[]) => Promise<readonly Result[]>
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < items.length; at += namesPerRequest) {
    results.push(...await ask(items.slice(at, at + namesPerRequest)))
  }
  return results
}

/** Returns undefined only if no live broker serves the request, because they differ during an upgrade. */
export async function askIfServed<A extends AnyApi> (
  io: KafkaIo,
  api: A,
  request: RequestToWrite<A>,
  versionMin = 0
): Promise<ResponseToRead<A> | undefined> {
  for (const node of await io.liveNodes()) {
    if ((await io.versionOf(node, api) ?? -1) < versionMin) continue
    const response = await io.request(node, api, request)
    if ((response as { errorCode: number }).errorCode !== ErrorCode.UNSUPPORTED_VERSION) return response
  }
  return undefined
}

export function someNames (names: readonly string[]): string {
  const more = names.length > namesShownMax ? ` and ${names.length - namesShownMax} more` : ''
  return printable(names.slice(0, namesShownMax).join(', ')) + more
}

/** Only a replica that was in sync can lead. Kafka 4 may list none, and then any of them may be the one. */
export function lacksLeader (
  { isrNodes, replicaNodes }: Record<'isrNodes' | 'replicaNodes', readonly number[]>
): string {
  return `has no leader; start broker ${(isrNodes.length > 0 ? isrNodes : replicaNodes).join(' and ')}`
}

export const isDenial = (errorCode: number): boolean => errorName(errorCode).endsWith('AUTHORIZATION_FAILED')

export const denial = (action: string, right: string): BackupError =>
  new BackupError('denied', `this login may not ${action}: it needs ${right}, and no ACL may deny that`)

/** Like {@link checkCode}, but a denial names the missing right. */
export function checkRight (errorCode: number, action: string, right: string): void {
  if (isDenial(errorCode)) throw denial(action, right)
  checkCode(errorCode, action)
}
