import t from 'tap'
import { valueWithoutSecrets, withoutSecrets, withoutSecretsOf } from '../../../src/base/text/secrets.ts'

t.test('passwords are masked, also in URLs that are not valid', async t => {
  const cases = {
    'mysql://user:s3cret@db:3306/jobs': 'mysql://user:***@db:3306/jobs',
    'mysql://user:s3#cr/e@t?@db/jobs': 'mysql://user:***@db/jobs',
    'mysql://user:two words@db/jobs': 'mysql://user:***@db/jobs',
    'mysql://user:123/abc@db/jobs': 'mysql://user:***@db/jobs',
    'valkey://:s3cret@127.0.0.1:6379': 'valkey://:***@127.0.0.1:6379',
    'redis://s3cret@cache': 'redis://***@cache',
    'user:s3cret@tcp(db:3306)/jobs?parseTime=true': 'user:***@tcp(db:3306)/jobs?parseTime=true',
    'redis://cache:6379?password=s3cret&db=1': 'redis://cache:6379?password=***&db=1',
    'Server=db;Uid=user;Pwd=s3cret;': 'Server=db;Uid=user;Pwd=***;',
    'cannot reach "http://user:s3cret@etcd:2379" now': 'cannot reach "http://user:***@etcd:2379" now'
  }
  for (const [text, masked] of Object.entries(cases)) t.equal(withoutSecrets(text), masked)
})

t.test('text without a password stays as it is', async t => {
  for (const text of [
    '127.0.0.1:9092',
    'redis://cache:6379/1',
    'http://mail:80/send failed for anna@example.com',
    'to: a@b'
  ]) {
    t.equal(withoutSecrets(text), text)
  }
})

t.test('a given value keeps its scheme, host and path', async t => {
  const cases = {
    's3://KEY:s3/cr@t@bucket/prefix': 's3://***@bucket/prefix',
    'user:two words@host:9092': '***@host:9092',
    'https://token@host/keys?sig=a&b=c': 'https://***@host/keys?***',
    'host:8081/#s3cret': 'host:8081/#***',
    'https://user:s3?cret@host': 'https://***',
    'https://user:s3c': 'https://user:***',
    'Module required password="a b";': 'Module required password=***'
  }
  for (const [value, masked] of Object.entries(cases)) t.equal(valueWithoutSecrets(value), masked)
  for (const value of ['anna@example.com', 'User:a@b', 'C:\\a@b', '0 0 ? * *', 'why?not', 'http://[::1]:80/a', '']) {
    t.equal(valueWithoutSecrets(value), value)
  }
})

t.test('a text loses only the secrets of the given values', async t => {
  t.equal(
    withoutSecretsOf(['https://user:"a"@host?k=e', 'orders'], 'orders: "https://user:\\"a\\"@host?k=e" is like a:b@c'),
    'orders: "https://***@host?***" is like a:b@c'
  )
})
