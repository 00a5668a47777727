/** Follows the first programs in Python, Java and Go, with the clients that the pages' own commands install. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { runProgram } from '../../../support/process-stats.ts'
import { exclusively, installMsMax, installOnce } from '../../../support/programs/install-once.ts'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { kafkaVersion } from '../../../support/programs/kafka.ts'
import { root, sectionsOf, textOf } from '../pages.ts'
import { followGuide, noJobsPort, ownBrokers } from './follow.ts'

const pages = { Python: 'docs/guides/python.md', Java: 'docs/guides/java.md', Go: 'docs/guides/go.md' }
type Language = keyof typeof pages

const clients = join(root, 'test/system/kafka-clients')
const javaFlags = lightJavaFlags.join(' ')
/** With the flags of kafka-clients/go.ts, both builds share the compiler's cache. */
const goVariables =
  `CGO_ENABLED=0 GOGC=400 GOFLAGS="'-gcflags=all=-N -l -dwarf=false' '-ldflags=-s -w' -buildvcs=false"`
const versionIn = (file: string, pattern: RegExp) => pattern.exec(readFileSync(join(clients, file), 'utf8'))![1]!
const isInstallation = (heading: string): boolean => heading.startsWith('Install ')

/** The steps of docs/security/quick-start.md to which the pages link. */
const securedBroker = `
  $ kill %1; wait
  …
  $ ringmq security init security localhost:9092
  …
  $ ringmq broker --security on --security-dir security/broker --data-dir secure-data --log-dir logs &
  $ export RINGMQ_PROFILE=security/profile.yaml
  $ ringmq topic create orders
  …
  $ openssl rand -hex 20 > shop.password
  $ ringmq user add shop --password-file shop.password
  …
  $ ringmq acl grant --user shop --role producer --topic orders
  …`

/**
 * Runs the page's installation outside the reader's terminal, which lacks the package managers' settings and caches.
 * @returns a script that gives a terminal the installed files and the variables
 */
async function install (language: Language, afterwards = ''): Promise<string> {
  const { blocks } = sectionsOf(pages[language]).find(({ heading }) => isInstallation(heading))!
  const pom = blocks.find(block => block.language === 'xml')?.code ?? ''
  const script = blocks.find(block => block.language === 'sh')!.code
  const folder = await installOnce(join('first-programs', language), [pom, script, afterwards], async cwd => {
    const env = { MAVEN_OPTS: `${javaFlags} ${process.env.MAVEN_OPTS ?? ''}` }
    const run = async () => await runProgram('bash', ['-ec', script + afterwards], { cwd, env, withinMs: installMsMax })
    if (pom === '') return await run()
    writeFileSync(join(cwd, 'pom.xml'), pom)
    return await exclusively('maven', run)
  })
  return [`cp -r '${folder}'/* .`, ...script.match(/^(?:source|export) .*/gm) ?? []].join('\n')
}

async function follow (language: Language, ...before: string[]): Promise<void> {
  await followGuide(t, pages[language], {
    ...ownBrokers,
    before: [noJobsPort, 'export RINGMQ_THREADS=1', ...before].join('\n'),
    follows: heading => !isInstallation(heading),
    replace: { 'ringmq broker --data-dir': 'RINGMQ_JOBS_PORT=11300 ringmq broker --data-dir' },
    given: { [`Log in from ${language} with TLS and SCRAM`]: securedBroker },
    outcomes: {
      // The stopped consumer has committed everything, and has left its group.
      [`Read messages with a ${language} consumer`]: `
        $ ringmq group describe mailer --json | grep -c Empty
        1
        $ ringmq consume orders --group mailer 2> /dev/null`,
      // The broker adds this header only to a message that it has delayed.
      [`Delay a message from ${language}`]: `
        $ ringmq consume reminders --json | grep -c ringmq-created-at
        1`
    }
  })
}

await t.test('the pages install the versions that the other tests use', async t => {
  t.match(textOf(pages.Python), `confluent-kafka==${versionIn('python/requirements.txt', /confluent-kafka==(.*)/)}\n`)
  t.match(textOf(pages.Python), `greenstalk==${versionIn('python/requirements.txt', /greenstalk==(.*)/)} `)
  t.match(textOf(pages.Java), `<version>${kafkaVersion}</version>`)
  t.match(textOf(pages.Go), `/kgo@${versionIn('go/go.mod', /franz-go (.*)/)}\n`)
})

await follow('Python', await install('Python'))
await follow('Java', await install('Java'), `alias java='java -Xmx256m ${javaFlags}'`)

// With the same version of this dependency, the client is compiled only once for all tests. That first build happens
// here at the latest, because it can take longer than a terminal waits for a command.
const compress = `github.com/klauspost/compress@${versionIn('go/go.mod', /klauspost\/compress (\S+)/)}`
const goFiles = await install('Go', `go get ${compress}; ${goVariables} go build github.com/twmb/franz-go/pkg/kgo`)
const { stdout } = await runProgram('go', ['env', 'GOCACHE', 'GOMODCACHE'], { withinMs: installMsMax })
const [cache, modules] = stdout.split('\n')
await follow('Go', goFiles, `export ${goVariables} GOCACHE='${cache}' GOMODCACHE='${modules}' GOPROXY=off`)
