/** Runs Apicurio Registry, which serves Confluent's API. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Test } from 'tap'
import { installMsMax, installOnce } from '../../support/programs/install-once.ts'
import { lightJavaFlags, runMaven } from '../../support/programs/jvm.ts'
import { adopt, runProgram } from '../../support/process-stats.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'

const version = '2.3.1.Final'
export const confluentPath = '/apis/ccompat/v6'

/** Starts the registry, and returns its port. */
export async function startApicurio (t: Test): Promise<number> {
  const folder = await installOnce('apicurio', [version], async cwd => {
    const artifact = `io.apicurio:apicurio-registry-app:${version}:tar.gz:all`
    await runMaven(cwd, 'dependency:copy', `-Dartifact=${artifact}`, '-DoutputDirectory=.')
    await runProgram('tar', ['xzf', `apicurio-registry-app-${version}-all.tar.gz`], { cwd, withinMs: installMsMax })
  })
  const [port, cwd] = [await freePort(), await temporaryFolder(t)]
  const flags = ['-Dquarkus.http.host=127.0.0.1', `-Dquarkus.http.port=${port}`, `-Djava.io.tmpdir=${cwd}`]
  const jar = join(folder, `apicurio-registry-app-${version}-runner.jar`)
  const server = adopt(spawn('java', [...lightJavaFlags, ...flags, '-jar', jar], { cwd }))
  const ended = once(server, 'close')
  let output = ''
  for (const stream of [server.stdout!, server.stderr!]) stream.on('data', text => (output += text))
  t.teardown(async () => {
    server.kill('SIGKILL')
    await ended
    if (!t.passing()) console.error(`Apicurio has printed: ${output.slice(-2000)}`)
  })
  await until(() => output.includes('Listening on'))
  return port
}
