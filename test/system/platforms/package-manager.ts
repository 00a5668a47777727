/** After an installation by another package manager, all threads and processes must still find their packages. */
import type { Test } from 'tap'
import type { Command, Project } from './project.ts'
import { testWorkload } from './workload.ts'

/** @param exec  the package manager's way to run a command */
export async function testInstallation (t: Test, project: Project, exec: Command): Promise<void> {
  t.match(await project.run([...exec, 'ringmq', 'security', 'init', 'security', 'localhost']), {
    code: 0,
    output: 'ca.pem'
  })
  const output = await testWorkload(t, project, [...exec, 'node'], { broker: { dataDir: 'data', threads: 2 } })
  t.notMatch(output, 'the threads start again')
  project.write(
    'console.mjs',
    `import { startBroker } from 'ringmq'
    await using broker = await startBroker({ dataDir: 'data', port: 0, threads: 1, httpConsole: true })
    for (const path of ['/ui', '/api/v1/topics']) console.log(path, (await fetch('http://' + broker.address + path)).status)`
  )
  t.match(await project.output([...exec, 'node', 'console.mjs']), /^\/ui 200$[^]*^\/api\/v1\/topics 200$/m)
  // This starts `ringmq broker`, and a pool of threads.
  const bench = 'ringmq bench scaling --threads 1 --duration 1s --warm-up 1s'.split(' ')
  t.match(await project.output([...exec, ...bench]), /^machine /m)
}
