/** An operator who skips records of the first partition: heads, later and parked records, and finished ones. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { SkipStep } from '../../../src/protocol/domain/share-skip.ts'
import { skipShareRecord } from '../../../src/protocol/apis/skip-share-record.ts'
import { outputTopic } from '../clients/caller.ts'
import { shareGroup } from './share-consumer.ts'
import type { ShareJudge } from './share-judge.ts'
import type { Stage } from './stage.ts'

const pauseMs = 200
const plans: ReadonlyArray<readonly SkipStep[]> = [['finish'], ['hold', 'finish'], ['hold', 'cancel']]

/** Works until the faults have ended. */
export async function runSkipper (stage: Stage, judge: ShareJudge): Promise<void> {
  const caller = stage.connect('skipper')
  const { client } = caller
  while (!stage.isCalm) {
    await caller.pause(pauseMs)
    const due = judge.due()
    const record = due[client.pick(0, client.below(due.length))]
    if (record === undefined) continue
    const { offset } = record
    const request = { groupId: shareGroup, name: outputTopic, partition: 0, offset, skipId: `${stage.unique()}` }
    for (const step of client.pick(...plans)) {
      await caller.refresh()
      const answered = step === 'finish' ? judge.skips(record) : undefined
      const { errorCode, refusal = null } = await caller.send(0, skipShareRecord, 0, { ...request, step }) ?? {}
      stage.world.note('skip', 0, () => `${step} ${offset} -> ${errorCode} ${refusal}`)
      if (errorCode !== ErrorCode.NONE && refusal === null) continue
      answered?.(refusal)
      stage.count(refusal === null ? `skips-${step}` : `skips-refused-${refusal}`)
    }
  }
}
