/**
 * Breaks partitions on purpose. Loaded before the broker's own first module (`node --import`), in the process and in
 * each of its threads: a batch that holds one of these words does harm where it arrives. The broker itself knows
 * nothing of this.
 */
import { writeSync } from 'node:fs'
import type { Partition } from '../../../src/actors/partition/partition.ts'
import { patchClass } from '../../support/patch-class.cjs'
import { faultWords } from './fault-words.ts'

const hoard: unknown[] = []

/** As real leaks do: some in each turn, until the heap is full. */
function eat (): void {
  for (let i = 0; i < 2000; i++) hoard.push(new Array(1000).fill(hoard.length))
  setImmediate(eat)
}

patchClass<typeof Partition>('Partition', ({ prototype }) => {
  const { receive } = prototype
  prototype.receive = function (message, out, now) {
    if (message.kind === 'append') {
      const { records } = message
      const text = Buffer.from(records.buffer, records.byteOffset, records.length)
      if (text.includes(faultWords.throw)) throw new Error('told to throw')
      if (text.includes(faultWords.hang)) {
        writeSync(2, `${faultWords.hang}\n`) // a hanging thread says nothing else
        for (;;);
      }
      if (text.includes(faultWords.heap)) return eat()
    }
    receive.call(this, message, out, now)
  }
})
