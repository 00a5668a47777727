/** Webhooks against a TLS server with a private CA. */
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t from 'tap'
import { post } from '../../../src/broker/monitor/post.ts'
import { securityFolder } from '../../security/kit.ts'

t.test('a webhook is called only if its certificate is trusted, current and for its host', async t => {
  const [folder, foreign] = [await securityFolder(t), await securityFolder(t)]
  const bodies: string[] = []
  const server = createServer(await folder.serverCertificate(), (request, response) => {
    text(request).then(body => response.end(String(bodies.push(body))), () => {})
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/hook`
  const send = async (trust: object = { ca_file: folder.paths.ca }) =>
    await post({ name: 'ops', url, ...trust }, '{}', 0, new AbortController().signal)
  t.equal(await send(), undefined)
  t.match(await send({}), /UNABLE_TO_/)
  t.match(await send({ ca_file: foreign.paths.ca }), /UNABLE_TO_/)
  t.match(await send({ ca_file: `${folder.dir}/missing.pem` }), /missing.pem cannot be read \(ENOENT\)/)
  server.setSecureContext(await folder.serverCertificate(['other.test']))
  t.match(await send(), /ALTNAME_INVALID/)
  server.setSecureContext(await folder.serverCertificate(undefined, -2000))
  t.match(await send(), /CERT_HAS_EXPIRED/)
  t.same(bodies, ['{}'])
})
