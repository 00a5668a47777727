/** The programs in `examples` also run with `ringmq-client`, unless they embed a broker or need other packages. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { expected } from '../examples/outputs.ts'
import { installNode, oldestNode } from '../platforms/tools.ts'
import { clientProject } from './client-project.ts'
import { root, startBrokerProcess } from './kit.ts'

const examples = Object.keys(expected)
  .map(name => [name, readFileSync(join(root, 'examples', name), 'utf8')] as const)
  .filter(([, code]) => !/startBroker|RedisStorage|from '(kafkajs|@opentelemetry)/.test(code))

for (const [version, node] of [[process.versions.node, 'node'], [oldestNode, await installNode(oldestNode)]] as const) {
  t.test(`on Node.js ${version}`, { timeout: 600_000 }, async t => {
    const [project, address] = await Promise.all([clientProject(), startBrokerProcess(t)])
    for (const [name, code] of examples) {
      project.write(name, code.replaceAll("from 'ringmq", "from 'ringmq-client"))
      const output = await project.output([node, '--no-warnings', name], { RINGMQ_BROKER: address })
      t.match(output, expected[name]!, name)
    }
  })
}
