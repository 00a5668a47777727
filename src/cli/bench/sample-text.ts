/** Generates values that resemble application JSON and compress to about a third of their size. */
import { cryptoRandom, seededRandom } from '../../base/prng.ts'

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

const rng = seededRandom(cryptoRandom.uint32())

export function sampleText (bytes: number): string {
  let text = '{'
  while (text.length < bytes) {
    const random = rng.uint32()
    text += `"${words[random % words.length]}":${random},`
  }
  return text.slice(0, bytes)
}
