import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import t from 'tap'
import { ResponseFrames } from '../../../src/client/cluster/response-frames.ts'
import fc from '../../support/properties.ts'

function response (bytes: number): Buffer {
  const frame = randomBytes(4 + bytes)
  frame.writeUInt32BE(bytes)
  return frame
}

function open (lengthMax = Infinity) {
  const received: Buffer[] = []
  const frames = new ResponseFrames({
    onRead: () => {},
    accepts: length => length <= lengthMax,
    onFrame: frame => received.push(frame)
  })
  const { buffer, callback } = frames.socketReads()!
  let next = buffer()
  // Like a socket, this asks for the next buffer before the bytes for it have arrived.
  const read = (bytes: Buffer): void => {
    for (let at = 0; at < bytes.length; next = buffer()) {
      const count = bytes.copy(next, 0, at)
      at += count
      callback(count, next)
    }
  }
  return { frames, received, read, take: (bytes: Buffer) => frames.take(bytes) }
}

for (const way of ['read', 'take'] as const) {
  t.test(`${way}: responses arrive unchanged, wherever the network splits them`, async t => {
    const sizes = fc.array(fc.oneof(fc.nat(8), fc.nat(40_000)), { maxLength: 5 })
    const property = fc.property(sizes, fc.constantFrom(3, 7, 1500, 65_536), (sizes, pieceBytes) => {
      const [sent, side] = [sizes.map(response), open()]
      const stream = Buffer.concat(sent)
      for (let at = 0; at < stream.length; at += pieceBytes) side[way](stream.subarray(at, at + pieceBytes))
      assert.deepEqual(side.received, sent)
      assert.equal(side.frames.isPartial, false)
    })
    t.doesNotThrow(() => fc.assert(property))
  })

  t.test(`${way}: nothing follows a refused length`, async t => {
    const [first, side] = [response(10), open(10)]
    side[way](Buffer.concat([first, response(11), response(10)]))
    t.same(side.received, [first])
  })

  t.test(`${way}: the end drops a partial response`, async t => {
    const [sent, side] = [response(100), open()]
    side[way](sent.subarray(0, 50))
    t.equal(side.frames.isPartial, true)
    side.frames.end()
    side[way](sent.subarray(50))
    t.same(side.received, [])
  })
}
