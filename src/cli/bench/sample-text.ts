/** Values that look like the JSON of applications, which compresses to about a third. */
import { cryptoChance, seededChance } from '../../base/prng.ts'

const words = [
  'order',
  'customer',
  'amount',
  'status',
  'paid',
  'address',
  'street',
  'product',
  'lamp',
  'quantity',
  'created',
  'shipping',
  'express',
  'true',
  'null'
]

const chance = seededChance(cryptoChance.uint32())

export function sampleText (bytes: number): string {
  let text = '{'
  while (text.length < bytes) {
    const random = chance.uint32()
    text += `"${words[random % words.length]}":${random},`
  }
  return text.slice(0, bytes)
}
