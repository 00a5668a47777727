import t from 'tap'
import { partitionPoint } from '../../../src/base/collections/partition-point.ts'

t.test('finds every point, and looks at no index outside the range', async t => {
  for (let end = 0; end <= 9; end++) {
    const points = Array.from({ length: end + 1 }, (_, point) => point)
    const seen = new Set<number>()
    t.same(points.map(point => partitionPoint(end, index => seen.add(index) && index < point)), points)
    t.same([...seen].sort(), points.slice(0, end))
  }
})
