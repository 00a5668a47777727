/** Recognises the names of delay headers, also misspelt ones such as `Ringmq-Delay-Ms`, which brokers refuse. */

export const isDelayHeader = (name: string): boolean => /^ringmq[-_.]?de(lay|liver)/i.test(name)

const [lowerCase, letterD, letterE, letterR] = [0x20, 0x64, 0x65, 0x72]
const [shortestBytes, decidingBytes] = ['ringmqdelay'.length, 'ringmq-deliver'.length]

/** Like {@link isDelayHeader}, for an encoded name. Three letters rule out nearly all others without a string. */
export function isDelayHeaderAt (bytes: Uint8Array, at: number, length: number): boolean {
  if (length < shortestBytes || (bytes[at]! | lowerCase) !== letterR) return false
  const wordAt = (bytes[at + 6]! | lowerCase) === letterD ? at + 6 : at + 7
  return (bytes[wordAt]! | lowerCase) === letterD && (bytes[wordAt + 1]! | lowerCase) === letterE &&
    isDelayHeader(String.fromCharCode(...bytes.subarray(at, at + Math.min(length, decidingBytes))))
}
