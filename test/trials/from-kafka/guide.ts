/** Follows the guide's import as it is written, with a login that has only the rights in the guide's table. */
import type { Test } from 'tap'
import { followGuide, noJobsPort, ownBrokers } from '../../system/docs/guides/follow.ts'
import { textOf } from '../../system/docs/pages.ts'
import type { Right } from '../../system/stream-processors/security.ts'
import type { KafkaCluster } from './kafka-cluster.ts'

const page = 'docs/guides/from-kafka.md'

export async function followImport (t: Test, kafka: KafkaCluster): Promise<void> {
  const rows = [...textOf(page).matchAll(/^\| ([A-Z]\w+) \| `(.+)` \| (.+) \|$/gm)]
  const rights = rows.flatMap(([, resourceType, resourceName, operations]) =>
    operations!.split(', ').map(operation => ({ resourceType, resourceName, operation }) as Right)
  )
  await kafka.addUser('guided', rights)
  await kafka.client.admin().createTopic({ name: 'guided' })
  await kafka.client.producer().send({ topic: 'guided', value: 'before the rehearsal' })
  await followGuide(t, page, {
    ...ownBrokers,
    follows: heading => !heading.includes('MirrorMaker'),
    before: `${noJobsPort}
      cp '${kafka.commandConfig('guided')}' kafka.properties
      openssl rand -hex 20 > shop.password`,
    given: { Switch: `$ ringmq produce guided 'after it' --profile '${kafka.commandConfig()}'\n…` },
    outcomes: { Switch: '$ ringmq consume guided\nbefore the rehearsal\nafter it' }
  })
}
