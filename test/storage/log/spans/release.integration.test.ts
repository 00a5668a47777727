/** The code of version 0.5.0 changes a log without knowing of the spans in its checkpoint. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import type { Offset } from '../../../../src/base/ids.ts'
import { openRelease, withoutRelease } from '../../../compat/0.5.0/release.ts'
import { closeSegment, compact } from '../compaction-kit.ts'
import type * as Kit from '../kit.ts'
import { hidden, Machine, messages, update } from './kit.ts'

async function append (host: Kit.LogHost): Promise<void> {
  for (const batch of [hidden, ...messages(40)]) host.append(batch)
  await host.flush()
}

const spells: Record<string, (host: Kit.LogHost) => Promise<unknown>> = {
  appends: append,
  'truncates and appends': async host => {
    host.log.truncate(155 as Offset, host)
    await host.waitFor('truncated')
    await append(host)
  },
  compacts: async host => {
    await closeSegment(host)
    await compact(host)
  },
  deletes: async host => host.log.deleteBefore(130 as Offset, host)
}

t.test('version 0.5.0', { skip: withoutRelease }, async t => {
  const old = await import(pathToFileURL(join(openRelease().root, 'test/log/kit.ts')).href) as typeof Kit
  for (const [name, spell] of Object.entries(spells)) {
    for (const stops of [true, false]) {
      await t.test(`${name}, and ${stops ? 'stops' : 'is killed'}`, async t => {
        const machine = await Machine.with([...messages(30), update, ...messages(108), update])
        await machine.write(messages(60), false)
        await machine.checkpoint()
        await machine.restart('stop', async () => {
          const host = await old.LogHost.open(machine.input)
          t.equal(host.scannedBytes, 0, 'it accepts the checkpoint')
          await spell(host)
          await host.rest()
          if (stops) await host.log.close()
          machine.disk = machine.disk.kill()
        })
        await machine.write([])
        t.same((await machine.read()).wrong, [])
        const second = await machine.read()
        t.same(second.wrong, [])
        t.ok(second.lentShare > 0.5)
      })
    }
  }
})
