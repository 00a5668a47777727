/**
 * The numbers by which a share group tells keys apart. Parked keys are saved under them, so they must never change.
 * Two of a million keys often have the same narrow hash, and then wait for each other. Only old saved states have
 * narrow hashes, and all wide ones lie above them.
 *
 * With the 52 bits of a wide hash, 1,000 failing keys among a million collide with a chance of one in four million.
 */
import { hash128 } from '../../base/encoding/murmur3.ts'

const narrowEnd = 2 ** 31

/** @param hash  the result of `hash128` */
export const narrowHash = (hash: Uint32Array): number => hash[0]! >>> 1
export const wideHash = (hash: Uint32Array): number => narrowHash(hash) + narrowEnd * (1 + (hash[1]! >>> 11))
export const isWideHash = (hash: number): boolean => hash >= narrowEnd

/** Returns both numbers that a key can have. */
export function hashesOf (key: Uint8Array): number[] {
  const hash = new Uint32Array(4)
  hash128(new DataView(key.buffer, key.byteOffset, key.length), 0, key.length, hash)
  return [narrowHash(hash), wideHash(hash)]
}
