// own process: it changes the working folder
/** The examples of the commands for security work in the order of `--help`, beginning with an empty folder. */
import { join } from 'node:path'
import t from 'tap'
import { freePort } from '../support/ports.ts'
import { openSecuredBroker, SecurityFolder } from '../security/kit.ts'
import { until } from '../support/until.ts'
import { useVariables } from './environment.ts'
import { examples } from './help-examples.ts'
import { type Output, runHere } from './in-process.ts'
import { ringmq } from './kit.ts'

const folder = t.testdir({ 'shop.password': 'one\n', 'billing.password': 'two\n', 'new.password': 'four\n' })
process.chdir(folder)
useVariables(t, { XDG_CONFIG_HOME: folder, RINGMQ_PROFILE: 'security/profile.yaml', NEW_PASSWORD: 'three' })
const port = await freePort()

async function run (line: string): Promise<Output> {
  if (!line.includes(' < ')) {
    return await runHere(t, Array.from(line.matchAll(/'([^']*)'|(\S+)/g), match => match[1] ?? match[2]!))
  }
  const { code, stdout, stderr } = await ringmq([], { cwd: folder, script: `"$0" "$@" ${line}` })
  return { code: code ?? -1, stdout: stdout.toString(), stderr }
}

t.test('each example succeeds', async t => {
  for (const example of examples(/^(security|whoami|user|acl|quota|profile)\b/)) {
    t.match(await run(example.replace(/ localhost$/, ` localhost:${port}`)), { code: 0 }, example)
    if (example.startsWith('security init security ')) {
      await openSecuredBroker(t, new SecurityFolder(join(folder, 'security')), {
        port,
        threads: 1,
        logDir: join(folder, 'logs')
      })
    } else if (example.startsWith('security reset-admin ')) {
      await until(async () => (await run('user list')).code === 0, 'the broker has read the new password')
    }
  }
})
