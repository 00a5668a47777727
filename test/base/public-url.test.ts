import t from 'tap'
import { withoutPrefix } from '../../src/base/public-url.ts'
import { brokerConfig } from '../../src/config/config.ts'

t.test('the public URL is normalised, and sign-in needs it', async t => {
  t.equal(
    brokerConfig({ httpPublicUrl: 'https://Example.com:443/api/mq/' }).httpPublicUrl,
    'https://example.com/api/mq'
  )
  for (const rest of ['a/ui', 'a/mq/ui/', 'a/api', 'a/health', 'a//b', 'a/mq?x', 'a/"', 'user@a']) {
    t.throws(() => brokerConfig({ httpPublicUrl: `https://${rest}` }), /an address such as/, rest)
  }
  t.throws(() => brokerConfig({ oauthClientId: 'console' }), /issuer is missing.*\n.*http.public_url is missing/)
})

t.test('only a whole prefix is removed', async t => {
  const targets = ['/u/ui', '/ui', '/u', '/u?a', '/u/u/api']
  t.same(targets.map(target => withoutPrefix(target, '/u')), ['/ui', '/ui', '/', '/?a', '/u/api'])
})
