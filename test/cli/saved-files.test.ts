/** A file as an editor saves it gives the same result as a clean one, or an error that names the cause. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parseIdentity } from '../../src/broker/credentials/tls-identity.ts'
import { readConfigFile } from '../../src/cli/client-session.ts'
import { findProfile } from '../../src/cli/profiles/target.ts'
import { readSecret } from '../../src/cli/secret-files.ts'
import { parseText } from '../../src/config/config-file.ts'
import { passwordOf } from '../../src/net/discovery/etcd-access.ts'

const path = join(t.testdir(), 'saved.yaml')
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le')

const readable: Record<string, (text: string) => string | Buffer> = {
  'UTF-8': text => text,
  'UTF-8 with a mark': text => `\ufeff${text}`,
  'UTF-16 LE': text => utf16(`\ufeff${text}`),
  'UTF-16 BE': text => utf16(`\ufeff${text}`).swap16(),
  CRLF: text => text.replaceAll('\n', '\r\n'),
  CR: text => text.replaceAll('\n', '\r'),
  'UTF-16 LE with CRLF': text => utf16(`\ufeff${text.replaceAll('\n', '\r\n')}`)
}

const lacksMark = /UTF-16 without a byte-order mark, because it has NUL bytes; save it as UTF-8/
const unreadable: Record<string, [word: string, save: (text: string) => Buffer, cause: RegExp]> = {
  'ASCII as UTF-16 LE without a mark': ['plain', utf16, lacksMark],
  'ASCII as UTF-16 BE without a mark': ['plain', text => utf16(text).swap16(), lacksMark],
  'umlauts as UTF-16 without a mark': ['grüße', utf16, /not UTF-8; save it as UTF-8/],
  'Latin-1': ['grüße', text => Buffer.from(text, 'latin1'), /not UTF-8; save it as UTF-8/]
}

/** Each file holds a word, and its reader returns that word. */
const files: Record<string, [textOf: (word: string) => string, read: () => Promise<unknown>]> = {
  "the broker's file": [
    word => `node_id: a\ndata_dir: ${word}\n`,
    async () => (parseText(readConfigFile(path).text) as { data_dir: string }).data_dir
  ],
  'a profile': [
    word => `broker_addrs: [a:1]\nsasl:\n  username: ${word}\n  password_file: password\n`,
    async () => findProfile(path).sasl?.username
  ],
  "a command's password": [word => `${word}\n`, async () => readSecret(path, 'password')],
  "etcd's password": [word => `${word}\n`, async () => (await passwordOf({ etcdPasswordFile: path })).reveal()]
}

for (const [name, [textOf, read]] of Object.entries(files)) {
  t.test(name, async t => {
    for (const [form, save] of Object.entries(readable)) {
      writeFileSync(path, save(textOf('grüße')))
      t.equal(await read(), 'grüße', form)
    }
    for (const [form, [word, save, cause]] of Object.entries(unreadable)) {
      writeFileSync(path, save(textOf(word)))
      await t.rejects(read(), cause, form)
    }
  })
}

t.test("a key's password that cannot be decoded does not count as a wrong one", async t => {
  for (const [form, [word, save, cause]] of Object.entries(unreadable)) {
    const parse = (): unknown => parseIdentity(new Map([['key.password', save(word)]]), '')
    t.throws(parse, new RegExp(`^key.password is .*${cause.source}`), form)
  }
})
