/** Which broker a backup asks to describe the cluster. */
import t from 'tap'
import { Brokers, Unavailable } from '../../src/backup/cluster/brokers.ts'
import { World } from './copy/kit.ts'

t.test('a backup stays with a broker that responds, in whatever order the brokers are listed', async t => {
  const [ids, asked] = [[1, 2, 3], [] as number[]]
  const brokers = new Brokers(
    {
      ...new World().io,
      brokers: async () => ids.reverse(),
      async request (broker) {
        asked.push(broker)
        if (broker !== 1) throw new Unavailable('it is down')
        return { errorCode: 0, cluster: { topics: [] }, partitions: [] } as never
      }
    },
    {}
  )
  for (let count = 0; count < 4; count++) await brokers.tryRefresh()
  t.same(asked, [3, 1, 1, 1])
})
