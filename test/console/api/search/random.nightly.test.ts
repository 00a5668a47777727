/** The long run of random searches, and the check that their JSON is what the real libraries write. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import t from 'tap'
import { openBroker } from '../../../broker/kit.ts'
import { searchAtRandom, spellings } from './random-searches.ts'

t.test('1,000 random searches equal a plain filter', async t => {
  await searchAtRandom(t, 1000, await openBroker(t, { threads: 1, httpConsole: 'on' }))
})

const jars = ['gson', 'jackson-core', 'jackson-databind', 'jackson-annotations'].map(jar =>
  `/usr/share/java/${jar}.jar`
)
const java = ['java', '-cp', jars.join(delimiter), join(import.meta.dirname, 'Rewrite.java')]
const programs = {
  python: ['python3', '-c', 'import json, sys; print(json.dumps(json.load(sys.stdin)))'],
  php: ['php', '-r', 'echo json_encode(json_decode(stream_get_contents(STDIN)));'],
  jackson: [...java, 'jackson'],
  gson: [...java, 'gson']
}

for (const [name, spelling] of Object.entries(spellings)) {
  const [program = '', ...args] = programs[name as keyof typeof programs]
  const isMissing = spawnSync(program, ['--version']).error !== undefined ||
    (program === 'java' && !jars.every(existsSync))
  const skip = isMissing && 'install python3, php-cli, default-jdk, libgoogle-gson-java and libjackson2-databind-java'
  t.test(`${name} writes JSON as recorded`, { skip }, async t => {
    t.equal(String(execFileSync(program, args, { input: spellings.python })).trim(), spelling)
  })
}
