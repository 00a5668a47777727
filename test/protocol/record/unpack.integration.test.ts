/** The broker's codecs in a process that lacks something, and their memory after a garbage collection. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import t from 'tap'

const source = (path: string): string => JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href)

/** Runs a program that can call `lend` for the memory of a round trip, and returns its lines and warnings. */
async function linesOf (program: string): Promise<string[]> {
  const whole = `
    import { onCodecFallback, pack, withUnpacked } from ${source('protocol/record/codecs/unpack.ts')}
    onCodecFallback(console.log)
    const lend = (codec, content = Buffer.alloc(100_000, 'lamp')) =>
      withUnpacked(codec, pack(codec, content), content.length, lent => content.equals(lent) ? lent.buffer : process.exit(1))
    ${program}`
  const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', '--input-type=module', '-e', whole])
  return stdout.trim().split('\n')
}

const printReuse = 'console.log([1, 2, 3, 4].map(codec => lend(codec) === lend(codec)).join())'

t.test('the libraries take over without WebAssembly', async t => {
  const lines = await linesOf(`delete globalThis.WebAssembly; ${printReuse}`)
  t.match(lines, [/^WebAssembly is unavailable/, 'false,false,false,false'])
})

t.test("node:zlib's functions take over if its handles behave differently", async t => {
  const lines = await linesOf(`
    const { prototype } = process.getBuiltinModule('node:zlib').Gunzip
    const { _processChunk } = prototype
    prototype._processChunk = function (input, flush) { return _processChunk.call(this, input, flush - 2) }
    ${printReuse}`)
  t.match(lines, [/private interface zlib-handles has failed/, 'false,true,true,false'])
})

t.test('a collection frees the memory of a large batch, and keeps that of small ones', async t => {
  const lines = await linesOf(`
    const areas = [new WeakRef(lend(3, Buffer.alloc(2 << 20))), new WeakRef(lend(3))]
    setTimeout(() => {
      gc()
      console.log(areas.map(area => area.deref() === undefined ? 'freed' : 'kept').join())
    })`)
  t.same(lines, ['freed,kept'])
})
