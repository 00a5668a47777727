/** The image and the workflows name exact versions, so that a new release cannot change them untested. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import lock from '../../../package-lock.json' with { type: 'json' }
import manifest from '../../../package.json' with { type: 'json' }
import { imageNode } from '../platforms/tools.ts'

t.test('the image has the Node.js and the S3 client that CI runs', async t => {
  const dockerfile = readFileSync('Dockerfile', 'utf8')
  t.equal(/^FROM (.*)/m.exec(dockerfile)![1], `node:${imageNode}-slim`)
  t.equal(/client-s3@(\S+)/.exec(dockerfile)![1], lock.packages['node_modules/@aws-sdk/client-s3'].version)
})

t.test('the tests and the workflows run on exact versions of Node.js', async t => {
  const workflow = ['ci', 'trials'].map(name => readFileSync(`.github/workflows/${name}.yml`, 'utf8')).join('')
  const named = Array.from(workflow.matchAll(/(?:image: node:|node-version: )([^\s-]+)/g), ([, version]) => version!)
  t.equal(named.length, 6)
  for (const version of [manifest.devDependencies.node, ...named]) t.match(version, /^\d+\.\d+\.\d+$/)
  t.notMatch(workflow, /latest/)
})
