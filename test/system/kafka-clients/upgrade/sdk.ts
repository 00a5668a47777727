/** The SDK as a member of a group, in this process. It is the version that works with the old brokers too. */
import { importBridge } from '../../../compat/kit/installation.ts'
import { Member } from '../client.ts'
import type { GroupClient } from './group.ts'

export const sdkClient: GroupClient = {
  name: 'sdk',

  async join ({ broker, topic }, group, reading) {
    const { RingMQ } = (await importBridge()).client
    const client = new RingMQ({ brokers: broker.split(','), timeout: 120_000 })
    const member = new Member(async () => await client.close())
    client.consumer({
      group,
      topics: [topic],
      start: 'latest',
      isolation: reading?.isolation === 'read_committed' ? 'read-committed' : 'read-uncommitted',
      onAssigned: topics => member.assign(topics[0]?.partitions ?? []),
      // It reports the outages that it waits through.
      onError: () => {}
    }).forEach(({ partition, offset }) => member.take(partition, offset)).catch((error: Error) => member.fail(error))
    return member
  }
}
