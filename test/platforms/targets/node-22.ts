import { Project } from '../project.ts'
import type { Target } from '../target.ts'
import { installNode, oldestNode } from '../tools.ts'
import { testWorkload } from '../workload.ts'

export const target: Target = {
  about: 'the oldest Node.js that the package allows',
  isLight: true,
  async run (t) {
    const [project, node] = await Promise.all([Project.install(), installNode(oldestNode)])
    await testWorkload(t, project, [node], { broker: { dataDir: 'data', threads: 2 } })
  }
}
